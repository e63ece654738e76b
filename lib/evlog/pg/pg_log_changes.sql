-- Changes to the tables of pg_log.sql.  They run last, because their locks block the store until
-- the transaction ends.  Each change runs only if the catalog shows that it is missing.

-- A dump that is restored without its grants lets PUBLIC execute all routines, including those that
-- have the owner's rights.  Every restore loads the row of `store`, so a check constraint on that
-- table is the only place that can revoke this right without help and without a cost for writers.
-- The default right of PUBLIC comes first in a list, unlike a deliberate grant.
create or replace function @s.revoke_default_rights() returns boolean
language plpgsql set search_path = pg_catalog, pg_temp as $$
declare
  routine regprocedure;
begin
  for routine in
    select oid from pg_proc
    where proname in ('write', 'write_stream', 'put_event', 'mark', 'attach', 'append', 'submit',
                      'schedule', 'outbox_flush', 'outbox_commit', 'erase_removed_sagas')
      and pronamespace = '@s'::regnamespace and prosecdef and pg_has_role(proowner, 'usage')
      and (proacl is null or proacl::text like '{=X%')
  loop
    execute format('revoke execute on routine %s from public', routine);
  end loop;
  return true;
end $$;

do $change$
declare
  reader text;
begin
  if not exists (select from pg_trigger where tgrelid = '@s.pending'::regclass) then
    create constraint trigger outbox_commit after insert on @s.pending
      deferrable initially deferred for each row execute function @s.outbox_commit();
  end if;

  if to_regclass('@s.outbox') is null then
    -- The events that open transactions have added.  outbox_flush() explains the last two columns.
    create unlogged table @s.outbox (
      transaction_id xid8,
      position int,
      event @s.pending,
      rounds int not null default 0,
      other_commands bigint,
      primary key (transaction_id, position));
    -- A role that could dump the schema before the upgrade must be able to read the new table.
    for reader in
      select case grantee when 0 then 'public' else grantee::regrole::text end
      from pg_class, aclexplode(relacl)
      where oid = '@s.pending'::regclass and privilege_type = 'SELECT' and grantee <> relowner
    loop
      execute format('grant select on @s.outbox to %s', reader);
    end loop;
    create constraint trigger outbox_flush after insert or update of rounds on @s.outbox
      deferrable initially deferred for each row when (new.position = 1)
      execute function @s.outbox_flush();
    -- Scripts that load data turn ordinary triggers off with session_replication_role = replica.
    alter table @s.outbox enable always trigger outbox_flush;
  end if;

  if to_regclass('@s.attachments') is null then
    create table @s.attachments (
      stream text collate "C",
      seq bigint,
      position bigint,
      bytes bytea not null,
      primary key (stream, seq, position));
    -- Whatever the default privileges are, only roles that can dump the schema get to read these.
    for reader in
      select distinct case grantee when 0 then 'public' else grantee::regrole::text end
      from pg_class, aclexplode(relacl)
      where oid in ('@s.attachments'::regclass, '@s.jobs'::regclass) and grantee <> relowner
    loop
      execute format('revoke all on @s.attachments, @s.jobs from %s', reader);
    end loop;
    for reader in
      select case grantee when 0 then 'public' else grantee::regrole::text end
      from pg_class, aclexplode(relacl)
      where oid in ('@s.log'::regclass, '@s.pending'::regclass) and privilege_type = 'SELECT'
        and grantee <> relowner
      group by grantee having count(distinct oid) = 2
    loop
      execute format('grant select on @s.attachments, @s.jobs to %s', reader);
    end loop;
  end if;

  -- In a publication, a table without a key allows updates and deletions only if it has a replica
  -- identity.  A key on `marks` would make writers of the same mark wait for each other's flush.
  -- The tables are locked in the order in which writers lock them.
  if (select relreplident from pg_class where oid = '@s.marks'::regclass) = 'd' then
    alter table @s.turn replica identity full;
    alter table @s.store replica identity full,
      add constraint revoke_default_rights check (@s.revoke_default_rights());
    alter table @s.marks replica identity full;
  end if;

  if to_regprocedure('@s.heads(bigint)') is not null then
    drop function @s.heads(bigint), @s.remove_events(text[], bigint[], bigint[]);
  end if;

  -- Programs for format 1 would misread the encrypted variables of sagas and queued commands.
  update @s.parts set format = 2, oldest_client = 2 where name = 'log' and oldest_client < 2;
end $change$;
