-- The routines that append events.  The rules of a commit are in the tools.  They send the events
-- that they have accepted, with the conditions under which that decision is still right.

-- Makes the calling transaction wait for its flush and for a synchronous standby, whatever the
-- session's setting is.  Returns true, so that it can be a condition of a statement.
create or replace function @s.commit_durably() returns boolean language sql as $$
  select case when current_setting('synchronous_commit') in ('off', 'local', 'remote_write')
    then set_config('synchronous_commit', 'on', true) is not null else true end
$$;

-- Appends events, without making them durable.
--
-- For each stream in `guarded`, `expected` has its newest version, or -1 if it has no events, -2 if
-- any version will do, or -3 if it may also have no events.  `initial` is the first version of a
-- new stream.  No guarded stream may end in a deletion after the sequence `seen`, and no event after
-- that sequence may have one of the new_ids in the corresponding stream.
--
-- Event i belongs to the stream guarded[slots[i]], and is preceded by offsets[i] others of it.
-- times_us has the recorded times of events that move from another store, and is otherwise empty.
--
-- Returns the sequence of the first event and the version of each stream's first event, or nulls
-- if a condition is not met.
create or replace function @s.write(
  request bigint, seen bigint, guarded text[], expected bigint[], initial bigint[],
  id_streams text[], new_ids text[],
  slots bigint[], offsets bigint[], deletions bigint[],
  streams text[], types text[], ids text[], attributes text[], datas text[],
  times_us bigint[] default null,
  out first bigint, out now_us bigint, out bases bigint[])
language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off set enable_bitmapscan = off set jit = off
set plan_cache_mode = force_generic_plan as $$
declare
  existed boolean[];
  is_met boolean;
begin
  lock @s.turn in exclusive mode;
  select seq, time_us into first, now_us from @s.log
    where id = ids[1] and stream = streams[1] and commit_id = request order by seq + 0 limit 1;
  if found then
    select array_agg(coalesce(w.version, 0) order by g.n) into bases
      from unnest(guarded) with ordinality g(stream, n) left join (
        select stream, min(version) as version from @s.log
        where seq between first and first + cardinality(ids) - 1 group by stream) w using (stream);
    return;
  end if;

  select array_agg(coalesce(h.version + 1, g.initial) order by g.n),
         array_agg(h.version is not null order by g.n),
         bool_and(not coalesce(h.is_deletion and h.seq > seen, false) and
                  case g.expected when -3 then true when -2 then h.version is not null
                                  else coalesce(h.version, -1) = g.expected end)
    into bases, existed, is_met
    from unnest(guarded, expected, initial) with ordinality g(stream, expected, initial, n)
    left join lateral (select version, is_deletion, seq from @s.log where stream = g.stream
                       order by version desc limit 1) h on true;
  if is_met and cardinality(new_ids) > 0 then
    is_met := not exists (select from unnest(id_streams, new_ids) n(stream, id), lateral (
      select from @s.log where id = n.id and stream = n.stream and seq + 0 > seen limit 1) taken);
  end if;
  if not is_met then
    bases := null;
    return;
  end if;

  select seq, time_us into first, now_us from @s.log order by seq desc limit 1;
  first := coalesce(first, 0) + 1;
  now_us := greatest(now_us, (date_part('epoch', clock_timestamp()) * 1e6)::bigint);
  -- In a FROM clause, unnest() would first copy each array into a temporary table.
  insert into @s.log
    select first + e.n - 1, coalesce(times_us[e.n], now_us), bases[slots[e.n]] + offsets[e.n],
           request, deletions[e.n] <> 0, offsets[e.n] > 0 or existed[slots[e.n]], e.stream, e.type,
           e.id, e.attrs, e.data
    from (select generate_series(1, cardinality(ids)), unnest(streams), unnest(types), unnest(ids),
                 unnest(attributes), unnest(datas)) e(n, stream, type, id, attrs, data);
  if 0 <> any (deletions) then
    delete from @s.attachments where stream = any (array(
      select stream from unnest(streams, deletions) e(stream, deletion) where deletion <> 0));
  end if;
end $$;

-- Adds pieces in base64 to the attachment of an event (lib/evlog/store/attachment.h).
create or replace function @s.attach(name text, event bigint, replaces boolean, positions bigint[],
                                     pieces text[]) returns void
language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off set jit = off set lock_timeout = '1s' as $$
begin
  perform set_config('synchronous_commit', 'off', true);
  if replaces then
    delete from @s.attachments where stream = name and seq = event;
  end if;
  insert into @s.attachments
    select name, event, position, decode(piece, 'base64')
    from unnest(positions, pieces) p(position, piece)
    where not exists (select from @s.log where stream = name and is_deletion and seq + 0 > event)
    on conflict do nothing;
end $$;

-- Makes all committed events durable, as soon as the calling transaction commits.  That commit is
-- flushed, and replicated if there is a synchronous standby, before other sessions can see the mark.
create or replace function @s.mark() returns bigint
language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off as $$
declare
  newest bigint;
begin
  -- An existing mark is not enough, because its wait for the standby may have been cancelled.
  insert into @s.marks select seq from @s.log order by seq desc limit 1 returning seq into newest;
  if @s.commit_durably() and random() < 0.001 then
    delete from @s.marks where ctid = any (array(
      select ctid from @s.marks where seq < newest for update skip locked));
  end if;
  return coalesce(newest, 0);
end $$;

-- Appends events durably.  The lock is released before the flush, so that writers share flushes.
-- If `fence` is not null, `owner` must hold that lease.
create or replace procedure @s.put(
  wait_ms int, fence text, owner text,
  request bigint, seen bigint, guarded text[], expected bigint[], initial bigint[],
  id_streams text[], new_ids text[],
  slots bigint[], offsets bigint[], deletions bigint[],
  streams text[], types text[], ids text[], attributes text[], datas text[],
  times_us bigint[] default null,
  inout durable bigint default null, inout first bigint default null,
  inout now_us bigint default null, inout bases bigint[] default null,
  inout has_listeners boolean default null, inout is_fenced boolean default false)
language plpgsql as $$
declare
  -- A stricter level would take its snapshot before the lock is granted.
  is_strict boolean := current_setting('transaction_isolation') <> 'read committed';
  w record;
begin
  if is_strict then
    commit;
    set transaction isolation level read committed;
  end if;
  if fence is not null then
    is_fenced := not @s.holds_lock(fence, owner);
    if is_fenced then
      return;
    end if;
  end if;
  has_listeners := set_config('synchronous_commit', 'off', true) is not null
    and set_config('lock_timeout', wait_ms::text, true) is not null and @s.has_listeners();
  w := @s.write(request, seen, guarded, expected, initial, id_streams, new_ids,
                slots, offsets, deletions, streams, types, ids, attributes, datas, times_us);
  first := w.first;
  now_us := w.now_us;
  bases := w.bases;
  if is_strict then
    commit;
    set transaction isolation level read committed;
  else
    commit;
  end if;
  begin
    durable := @s.mark();  -- The commit that ends the CALL flushes it.
  exception when others then
    raise statement_completion_unknown using message = sqlerrm;
  end;
end $$;

-- ---- The usual commit, which adds events to a single stream.  Each statement, parameter and
-- setting of a routine has a noticeable cost, so these routines have as few as possible.

-- Like write(), but checks at most the first id.  Returns the sequence, time and version of the
-- first event, or null if write() has to decide.  `known` is 0 or a version that the stream has
-- reached, which saves reading a whole page of the index.
create or replace function @s.write_stream(
  request bigint, name text, expected bigint, known bigint, checks_id boolean, types text[],
  ids text[], attributes text[], datas text[], out written bigint[])
language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off set plan_cache_mode = force_generic_plan as $$
begin
  lock @s.turn in exclusive mode;
  if checks_id then
    if exists (select from @s.log where id = ids[1] and stream = name) then
      return;
    end if;
  end if;
  insert into @s.log
    select l.seq + 1, greatest(l.time_us, (date_part('epoch', clock_timestamp()) * 1e6)::bigint),
           coalesce(h.version + 1, 0), request, false, h.version is not null, name, types[1],
           ids[1], attributes[1], datas[1]
    from (select seq, time_us from @s.log order by seq desc limit 1) l
    left join (select version, is_deletion from @s.log where stream = name and version >= known
               order by version desc limit 1) h on true
    where coalesce(not h.is_deletion and (expected < -1 or expected = h.version),
                   known = 0 and expected in (-1, -3))
    returning array[seq, time_us, version] into written;
  if found and cardinality(ids) > 1 then
    for i in 2 .. cardinality(ids) loop
      insert into @s.log values (written[1] + i - 1, written[2], written[3] + i - 1, request, false,
                                 true, name, types[i], ids[i], attributes[i], datas[i]);
    end loop;
  end if;
end $$;

-- Like put().  `result` has its outputs in their order, with -1 for a null.  A request that is sent
-- again must list its first id in new_ids.
--
-- `lease` has an action, and the name, owner, request, duration and description of a lease:
--
--   check    the owner must hold the lease
--   acquire  the lease is acquired first, and is released again if the events are not written
--   release  the lease is released if the events are written, and need not be held
create or replace procedure @s.put_stream(
  wait_ms text, request bigint, seen bigint, name text, expected bigint, known bigint,
  new_ids text[], types text[], ids text[], attributes text[], datas text[], lease text[],
  inout result bigint[] default null)
language plpgsql as $$
declare
  has_listeners boolean;
begin
  if current_setting('transaction_isolation') <> 'read committed' then
    commit;
    set transaction isolation level read committed;
  end if;
  if lease[1] <> 'release' then
    if not (case when lease[1] = 'check' then @s.holds_lock(lease[2], lease[3])
        else @s.claim_lease(lease[2], lease[3], lease[4]::bigint, lease[5]::bigint, lease[6]) end)
    then
      -- A request that is sent again may have been carried out while the lease lasted.
      if not exists (
          select from @s.log where id = ids[1] and stream = name and commit_id = request) then
        result := '{-1, -1, -1, -1, 0, 1}';
        return;
      end if;
    elsif lease[1] = 'acquire' then
      commit and chain;  -- The wait for other writers must not hold up the renewals of this owner.
    end if;
  end if;
  has_listeners := set_config('synchronous_commit', 'off', true) is not null
    and set_config('lock_timeout', wait_ms, true) is not null and @s.has_listeners();
  result := case when new_ids <@ ids[1:1] then @s.write_stream(
    request, name, expected, known, cardinality(new_ids) > 0, types, ids, attributes, datas) end;
  if result is null then
    select case when bases is null then '{-1, -1, -1}' else array[first, now_us, bases[1]] end
    into result from @s.write(
      request, seen, array[name], array[expected], '{0}',
      array_fill(name, array[cardinality(new_ids)]), new_ids,
      array_fill(1::bigint, array[cardinality(ids)]),
      array(select generate_series(0::bigint, cardinality(ids) - 1)),
      array_fill(0::bigint, array[cardinality(ids)]), array_fill(name, array[cardinality(ids)]),
      types, ids, attributes, datas);
  end if;
  commit and chain;
  begin
    if lease[1] = (case when result[1] < 0 then 'acquire' else 'release' end) then
      perform @s.drop_lease(lease[2], lease[3], lease[4]::bigint);
    end if;
    result := array[@s.mark(), result[1], result[2], result[3], has_listeners::int, 0];
  exception when others then
    raise statement_completion_unknown using message = sqlerrm;
  end;
end $$;

-- Like put_stream() for a single event without a lease, but in one transaction.  Returns null if
-- put_stream() has to decide.
--
-- The log stays locked during the flush.  The advisory lock admits one such writer at a time, so
-- that the others still share their flushes.  A wait for a standby would block them for too long.
create or replace function @s.put_event(
  wait_ms text, request bigint, name text, expected bigint, known bigint, new_ids text[],
  types text[], ids text[], attributes text[], datas text[], out result bigint[])
language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off set plan_cache_mode = force_generic_plan as $$
begin
  if current_setting('transaction_isolation') <> 'read committed'
    or current_setting('synchronous_standby_names') <> ''
    or not pg_try_advisory_xact_lock(hashtext('shoal event'), hashtext('@s'))
    or set_config('synchronous_commit', 'on', true) is null
    or set_config('lock_timeout', wait_ms, true) is null
  then
    return;
  end if;
  lock @s.turn in exclusive mode;
  if cardinality(new_ids) > 0 then
    if exists (select from @s.log where id = ids[1] and stream = name) then
      return;
    end if;
  end if;
  insert into @s.log
    select l.seq + 1, greatest(l.time_us, (date_part('epoch', clock_timestamp()) * 1e6)::bigint),
           coalesce(h.version + 1, 0), request, false, h.version is not null, name, types[1],
           ids[1], attributes[1], datas[1]
    from (select seq, time_us from @s.log order by seq desc limit 1) l
    left join (select version, is_deletion from @s.log where stream = name and version >= known
               order by version desc limit 1) h on true
    where coalesce(not h.is_deletion and (expected < -1 or expected = h.version),
                   known = 0 and expected in (-1, -3))
    returning array[seq, seq, time_us, version, @s.has_listeners()::int, 0] into result;
  if found then
    insert into @s.marks values (result[1]);
  end if;
  if result[1] % 1000 = 0 then
    delete from @s.marks where ctid = any (array(
      select ctid from @s.marks where seq < result[1] for update skip locked));
  end if;
end $$;

-- Like lock_acquire() for an exclusive lock without a token.  The commit need not be durable,
-- because the flush of the events covers it.
create or replace function @s.claim_lease(lock_name text, lock_owner text, lock_request bigint,
                                          ttl_ms bigint, description text) returns boolean
language plpgsql set enable_seqscan = off as $$
declare
  is_locked boolean := set_config('synchronous_commit', 'off', true) is not null
    and pg_advisory_xact_lock(hashtextextended('@s' || lock_name, 0)) is not null
    and pg_advisory_xact_lock(hashtextextended('@s owner,' || lock_owner, 0)) is not null;
  granted bigint;
  blocked_ms bigint;
  ahead int := 0;
  is_watched boolean;
  next_owner text;
begin
  insert into @s.lock_holds
    select lock_name, lock_owner, 'x', 0, lock_request, clock_timestamp(),
           clock_timestamp() + ttl_ms * interval '1 ms', description
    where not exists (select from @s.lock_holds where name = lock_name);
  if found then
    return true;
  end if;
  call @s.lock_acquire(lock_name, lock_owner, lock_request, 'x', 0, false, false, ttl_ms,
                       description, granted, blocked_ms, ahead, is_watched, next_owner);
  return granted is not null;
end $$;

create or replace function @s.drop_lease(lock_name text, lock_owner text, lock_request bigint)
returns void language plpgsql set enable_seqscan = off as $$
begin
  delete from @s.lock_holds
    where name = lock_name and owner = lock_owner and request <= lock_request;
end $$;

-- Like remove_slice_sql in compact_pg.c, for a role that may not delete from the log.  It erases
-- only the oldest events of sagarun's streams, up to a soft deletion.
create or replace function @s.erase_removed_sagas(
  streams text[], firsts bigint[], lasts bigint[], plan_end bigint, out events bigint,
  out bytes bigint)
language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
begin
  perform from @s.store for update;
  with gone as (
    delete from @s.log where seq = any (array(
      select e.seq from unnest(streams, firsts, lasts) r(stream, first, last),
        lateral (select version from @s.log
                 where stream = r.stream and version >= r.last and is_deletion
                   and data = '{"hard":false}' limit 1) d,
        lateral (select seq from @s.log where stream = r.stream and version <= r.last offset 0) e
      where r.stream ~ '^(saga-|[$](jobs$|job-|pause-|failed-|worker|env-))'
        and e.seq < least(plan_end, (select max(seq) from @s.log))))
    returning octet_length(stream) + octet_length(type) + octet_length(id) + octet_length(attrs)
              + octet_length(data) as size)
  select count(*), coalesce(sum(size), 0) into events, bytes from gone;
  update @s.store set removed = removed + events where @s.commit_durably();
end $$;

revoke execute on function @s.write, @s.write_stream, @s.put_event, @s.mark, @s.attach,
  @s.erase_removed_sagas from public;
revoke execute on procedure @s.put from public;
