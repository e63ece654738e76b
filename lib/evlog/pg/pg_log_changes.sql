-- Changes to the tables of pg_log.sql.  They run last, because their locks block the store until
-- the transaction ends.  Each change runs only if the catalog shows that it is missing.

do $change$
begin
  if not exists (select from pg_trigger where tgrelid = '@s.pending'::regclass) then
    create constraint trigger outbox_commit after insert on @s.pending
      deferrable initially deferred for each row execute function @s.outbox_commit();
  end if;

  -- In a publication, a table without a key allows updates and deletions only if it has a replica
  -- identity.  A key on `marks` would make writers of the same mark wait for each other's flush.
  -- The tables are locked in the order in which writers lock them.
  if (select relreplident from pg_class where oid = '@s.marks'::regclass) = 'd' then
    alter table @s.turn replica identity full;
    alter table @s.store replica identity full;
    alter table @s.marks replica identity full;
  end if;
end $change$;
