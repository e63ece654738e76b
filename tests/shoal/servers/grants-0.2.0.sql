-- The grants of docs/postgresql.md in version 0.2.0, which must stay sufficient.  The dropped
-- function heads() is left out.
GRANT USAGE ON SCHEMA shoal_evlog, shoal_sagarun, shoal_dlock, shoal_ratelimit TO worker;
GRANT EXECUTE ON ALL ROUTINES IN SCHEMA shoal_evlog, shoal_sagarun, shoal_dlock, shoal_ratelimit TO worker;
GRANT SELECT, UPDATE ON ALL SEQUENCES IN SCHEMA shoal_evlog, shoal_sagarun, shoal_dlock TO worker;
GRANT SELECT ON ALL TABLES IN SCHEMA shoal_evlog, shoal_sagarun, shoal_dlock, shoal_ratelimit TO worker;
GRANT INSERT, UPDATE, DELETE ON
  shoal_evlog.cursors, shoal_evlog.snapshots,
  shoal_evlog.lock_holds, shoal_evlog.lock_names, shoal_evlog.lock_waits,
  shoal_sagarun.lock_holds, shoal_sagarun.lock_names, shoal_sagarun.lock_waits,
  shoal_dlock.lock_holds, shoal_dlock.lock_names, shoal_dlock.lock_waits, shoal_dlock.lock_forced,
  shoal_ratelimit.rate_limits TO worker;

GRANT USAGE ON SCHEMA shoal_evlog, shoal_sagarun TO app;
GRANT EXECUTE ON FUNCTION shoal_evlog.append, shoal_sagarun.submit TO app;

GRANT USAGE ON SCHEMA shoal_evlog TO reader;
GRANT SELECT ON shoal_evlog.events TO reader;
GRANT SELECT ON shoal_evlog.parts, shoal_evlog.store, shoal_evlog.log, shoal_evlog.marks, shoal_evlog.frames
  TO reader;
GRANT EXECUTE ON FUNCTION shoal_evlog.log_end, shoal_evlog.read_stream TO reader;
