-- The SQL interface for applications, which docs/evlog/sql.md describes.
--
-- append() and submit() only note an event in the table `outbox`.  A deferred trigger writes it to
-- the log during COMMIT, so an open transaction holds no lock, and a rollback leaves no gap.

-- ---- Checking and encoding, by the rules of lib/evlog/event.

create or replace function @s.outbox_check_name(what text, name text) returns void
language plpgsql as $$
begin
  if name is null or octet_length(name) not between 1 and 255 then
    raise invalid_parameter_value using message = format('the %s must have 1 to 255 bytes', what);
  end if;
  if name collate "C" ~ E'[\\x01-\\x20\\x7f]' then
    raise invalid_parameter_value using
      message = format('the %s %s has a space or a control character', what, to_json(name));
  end if;
end $$;

-- Removes the spaces that jsonb prints between tokens.  While the text is split at its quotes,
-- control characters stand for the escapes of a backslash and a quote.  The body of a function in
-- the language SQL would be planned again in each transaction.
create or replace function @s.outbox_compact(data jsonb) returns text
language plpgsql immutable strict as $$
begin
  return (
    select replace(replace(
        string_agg(case when n % 2 = 1 then replace(part, ' ', '') else part end, '"' order by n),
        chr(2), E'\\"'), chr(1), E'\\\\')
    from unnest(string_to_array(replace(replace(data::text, E'\\\\', chr(1)), E'\\"', chr(2)), '"'))
      with ordinality parts(part, n));
end $$;

-- Returns null for stored data that jsonb cannot hold, which thus equals no argument of append().
create or replace function @s.outbox_parse(data text) returns jsonb language plpgsql as $$
begin
  return data::jsonb;
exception when data_exception then
  return null;
end $$;

-- Returns a UUID of version 7, as the tools make them.
create or replace function @s.outbox_new_id() returns text language sql as $$
  select (lpad(to_hex((date_part('epoch', clock_timestamp()) * 1000)::bigint), 12, '0') || '7' ||
          substr(replace(gen_random_uuid()::text, '-', ''), 14))::uuid::text
$$;

create or replace function @s.outbox_add(e @s.pending) returns void language plpgsql as $$
begin
  -- At a stricter level, the trigger would not see the events that others have written meanwhile.
  if current_setting('transaction_isolation') <> 'read committed' then
    raise feature_not_supported using
      message = 'events and jobs can be added only at the isolation level READ COMMITTED';
  end if;
  if octet_length(e.data) > 8388608 then
    raise invalid_parameter_value using
      message = format('the data has %s bytes, at most 8388608 are allowed', octet_length(e.data));
  end if;
  insert into @s.outbox
    select pg_current_xact_id(), coalesce(max(position), 0) + 1, e
    from @s.outbox where transaction_id = pg_current_xact_id();
end $$;

-- ---- Committing, by the rules of lib/evlog/write.  `deleted` is the version of the stream's last
-- deletion, or -1.

create or replace function @s.outbox_is_repeated_event(e @s.pending, deleted bigint) returns boolean
language plpgsql as $$
declare
  is_same boolean;
begin
  select bool_or(type = e.type and case when data = e.data then true
                 else coalesce(@s.outbox_parse(data) = @s.outbox_parse(e.data), false) end)
    into is_same from @s.log where id = e.id and stream = e.stream and version + 0 > deleted;
  if not is_same then
    raise sqlstate 'EV002' using message = format(
      'id %L in stream %L already exists with a different type or different data', e.id, e.stream);
  end if;
  return is_same is not null;
end $$;

-- Parses a record SagaSubmitted.  Its signals are left out, because they may contain any JSON.
create or replace function @s.parse_job(data text) returns jsonb language plpgsql immutable as $$
declare
  request jsonb;
begin
  request := case when strpos(data, ',"signals":[') = 0 then data
                  else split_part(data, ',"signals":[', 1) || '}' end;
  -- Versions 0.3.0 to 0.5.0 stored the real tags of some jobs in "own_tags" or "env_tags".
  return request || jsonb_build_object('tags', coalesce(
    nullif(coalesce(request->'env_tags', request->'own_tags', request->'tags'), 'null'), '[]'));
exception when data_exception then
  return null;
end $$;

-- As in job_requests_match(), the submitter, the priority and the start time may differ.
create or replace function @s.outbox_is_repeated_job(e @s.pending, deleted bigint) returns boolean
language plpgsql as $$
declare
  is_same boolean;
begin
  select type = e.type and coalesce(
      a->'saga' = b->'saga' and a->'params' = b->'params' and not a ?| '{command,env}' and
      a->'tags' @> (b->'tags') and b->'tags' @> (a->'tags'), false)
    into is_same
    from (select type, data from @s.log where stream = e.stream and version > deleted
          order by version limit 1) first, @s.parse_job(data) a, @s.parse_job(e.data) b;
  if not is_same then
    raise sqlstate 'EV002' using hint = 'Use another id.', message = format(
      'the saga %L already exists with a different name, parameters or tags', substr(e.stream, 6));
  end if;
  return is_same is not null;
end $$;

-- Appends an event, unless it is a repetition.  The caller holds the lock of the log, so the checks
-- that write() would repeat are not needed.
create or replace function @s.outbox_write(e @s.pending) returns void language plpgsql as $$
declare
  head record;
  is_present boolean;
  deleted bigint;
begin
  select version, is_deletion, is_deletion and data = '{"hard":true}' as is_erased into head
    from @s.log where stream = e.stream order by version desc limit 1;
  is_present := found and not head.is_deletion;
  if is_present then
    deleted := coalesce((select version from @s.log where stream = e.stream and is_deletion
                         order by version desc limit 1), -1);
    if (case when e.is_job then @s.outbox_is_repeated_job(e, deleted)
             else @s.outbox_is_repeated_event(e, deleted) end) then
      return;
    end if;
  elsif head.is_erased then
    raise sqlstate 'EV003' using message = format('stream %L was permanently deleted', e.stream);
  end if;
  if (e.expect = -1 and is_present) or (e.expect = -2 and not is_present) or
      (e.expect >= 0 and e.expect is distinct from head.version) then
    raise sqlstate 'EV001' using message = format(
      'conflict: stream %L is at version %s, expected %s', e.stream,
      case when is_present then head.version::text else 'none' end,
      case e.expect when -1 then 'none' when -2 then 'exists' else e.expect::text end);
  end if;
  if head.version >= 4294967294 then
    raise program_limit_exceeded using message = format('stream %L is full', e.stream);
  end if;
  -- This commit is never sent again, so its id only has to differ from all earlier ones.
  insert into @s.log (seq, commit_id, time_us, version, is_deletion, has_previous,
                      stream, type, id, attrs, data)
    select coalesce(l.seq, 0) + 1, coalesce(l.seq, 0) + 1,
      greatest(l.time_us, (date_part('epoch', clock_timestamp()) * 1e6)::bigint),
      coalesce(head.version + 1, 0), false, head.version is not null,
      e.stream, e.type, e.id, '-', e.data
    from (select) as at_least_one_row
      left join (select seq, time_us from @s.log order by seq desc limit 1) l on true;
end $$;

-- Takes the locks of the log, and notifies its listeners when the transaction has committed.
create or replace function @s.outbox_begin() returns void language plpgsql as $$
begin
  -- Without this lock for all stores, two transactions that write to the same two stores in
  -- opposite orders would deadlock.
  perform pg_advisory_xact_lock(hashtext('shoal outbox'), 0);
  lock @s.turn in exclusive mode;
  if @s.has_listeners() then
    perform pg_notify(btrim('@s', '"'), 'log');
  end if;
end $$;

-- The deferred trigger of a transaction's first row in `outbox`.
--
-- The application's deferred constraints and triggers may wait for its own locks, so they must run
-- before the log is locked.  Deferred triggers fire in the order of their events, so this trigger
-- updates its row to fire again after all others.  Those may queue further triggers, but only by
-- writing, which advances the command counter (cmin).  The trigger therefore repeats this until
-- nothing else has written for a whole round.  The setting counts the commands of these rounds for
-- all stores, which would otherwise keep waiting for each other.
create or replace function @s.outbox_flush() returns trigger
language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off set enable_bitmapscan = off set jit = off
set plan_cache_mode = force_generic_plan as $$
declare
  own constant bigint :=
    coalesce(nullif(current_setting('shoal.outbox_commands', true), ''), '0')::bigint;
  others bigint;
  e @s.pending;
begin
  update @s.outbox set other_commands = null
    where transaction_id = new.transaction_id and position = 1
    returning cmin::text::bigint - own into others;
  if others is distinct from new.other_commands and new.rounds < 100 then
    perform set_config('shoal.outbox_commands', (own + 2)::text, true);
    update @s.outbox set rounds = rounds + 1, other_commands = others
      where transaction_id = new.transaction_id and position = 1;
    return null;
  end if;
  perform @s.outbox_begin();
  for e in select (event).* from @s.outbox where transaction_id = new.transaction_id
           order by position loop
    perform @s.outbox_write(e);
  end loop;
  -- A repeated event needs the mark too, because its first writer may have died before marking it.
  perform @s.mark();
  delete from @s.outbox where transaction_id = new.transaction_id;
  return null;
end $$;

-- The trigger of the table `pending`, for the transactions that have added events with revision 1
-- and commit after the upgrade.
create or replace function @s.outbox_commit() returns trigger
language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
begin
  perform @s.outbox_begin();
  perform @s.outbox_write(new);
  perform @s.mark();
  delete from @s.pending where ctid = new.ctid;
  return null;
end $$;

-- ---- The functions that applications call.

create or replace function @s.append(stream text, type text, data jsonb, id text default null,
                                     expect bigint default null) returns text
language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off set jit = off set plan_cache_mode = force_generic_plan as $$
begin
  id := coalesce(id, @s.outbox_new_id());
  perform @s.outbox_check_name('stream name', stream), @s.outbox_check_name('type', type),
    @s.outbox_check_name('id', id);
  if stream collate "C" ~ '^[-$]|[/*]' then
    raise invalid_parameter_value using message = format(
      'the stream name %L begins with ''-'' or ''$'', or has a ''/'' or a ''*''', stream);
  end if;
  if expect not between -2 and 4294967294 then
    raise invalid_parameter_value using
      message = 'expect must be a version, -1 (none), -2 (exists) or null (any)';
  end if;
  if data @? 'strict $.**{64} ? (@.type() == "array" || @.type() == "object")' then
    raise invalid_parameter_value using message = 'the data is nested more than 64 levels deep';
  end if;
  perform @s.outbox_add(
    row(stream, type, id, coalesce(@s.outbox_compact(data), '-'), expect, false)::@s.pending);
  return id;
end $$;

-- Encodes parameters as saga_params_encode() does, because repeated jobs are compared as text.
create or replace function @s.outbox_encode_params(params jsonb) returns text language plpgsql as $$
declare
  p record;
begin
  if jsonb_typeof(params) <> 'object' then
    raise invalid_parameter_value using message = 'the parameters must be a JSON object';
  end if;
  if (select count(*) from jsonb_object_keys(params - 'arg')) > 99 then
    raise invalid_parameter_value using message = 'a job may have at most 99 parameters';
  end if;
  for p in select * from jsonb_each(params) loop
    if p.key collate "C" !~ '^[A-Za-z0-9_]+$' or length(p.key) > 64 then
      raise invalid_parameter_value using message = format(
        '%L is not the name of a parameter: use 1 to 64 letters, digits and _', left(p.key, 80));
    end if;
    if jsonb_typeof(p.value) not in ('string', 'number', 'boolean') or
        octet_length(p.value #>> '{}') > 65536 then
      raise invalid_parameter_value using message = format(
        'the parameter %L must be a number, a boolean or a string of at most 65536 bytes', p.key);
    end if;
  end loop;
  return (select concat('{', string_agg(format('"%s":%s', key, to_json(value)), ','
                                        order by key collate "C"), '}')
          from jsonb_each_text(params));
end $$;

-- Encodes the members of a request that say when and where a job runs, each after a comma.
create or replace function @s.outbox_encode_schedule(run_at timestamptz, priority int, tags text[])
returns text language plpgsql as $$
begin
  if priority not between -1000 and 1000 then
    raise invalid_parameter_value using message = 'the priority must be from -1000 to 1000';
  end if;
  if run_at >= '2262-01-01Z' then
    raise invalid_parameter_value using message = 'run_at must be before the year 2262';
  end if;
  if cardinality(tags) > 16 or exists (
      select from unnest(tags) tag
      where tag is null or tag collate "C" !~ '^[A-Za-z0-9._-]+$' or length(tag) > 64) then
    raise invalid_parameter_value using
      message = 'a job may have at most 16 tags, each of up to 64 letters, digits and ._-';
  end if;
  return concat(
    ',"priority":' || nullif(priority, 0),
    (select ',"tags":["' || string_agg(distinct tag, '","') || '"]' from unnest(tags) tag),
    case when run_at > clock_timestamp() then
      to_char(run_at at time zone 'UTC', ',\"at\":\"YYYY-MM-DD"T"HH24:MI:SS.US"Z"\"') end);
end $$;

-- Writes the same record as journal_add_submission() in lib/sagarun.
create or replace function @s.outbox_add_job(name text, params jsonb, id text, schedule text)
returns text language plpgsql as $$
begin
  id := coalesce(id, @s.outbox_new_id());
  if name is null or name collate "C" !~ '^[A-Za-z0-9_][A-Za-z0-9_-]*$' or length(name) > 64 then
    raise invalid_parameter_value using message = format(
      '%L is not the name of a job: use up to 64 letters, digits, _ and -', left(name, 80));
  end if;
  -- A bound in the pattern, such as {0,127}, would make each match much slower.
  if id collate "C" !~ '^[A-Za-z0-9][A-Za-z0-9._+~@=-]*$' or length(id) > 128 then
    raise invalid_parameter_value using message = format(
      '%L is not the id of a job: use a letter or digit, and up to 127 more of these or of ._+~@=-',
      left(id, 140));
  end if;
  perform @s.outbox_add(row('saga-' || id, 'SagaSubmitted', 'SagaSubmitted',
    format('{"saga":"%s","params":%s%s,"by":%s}', name,
           @s.outbox_encode_params(coalesce(params, '{}')), schedule,
           to_json(session_user || '@' || coalesce(host(inet_client_addr()), 'localhost'))),
    -1, true)::@s.pending);
  return id;
end $$;

create or replace function @s.submit(name text, params jsonb default '{}', id text default null)
returns text language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off set jit = off set plan_cache_mode = force_generic_plan as $$
begin
  return @s.outbox_add_job(name, params, id, '');
end $$;

-- This is not a second submit(), because calls and grants that name only the function would become
-- ambiguous.
create or replace function @s.schedule(
  name text, params jsonb default '{}', id text default null, run_at timestamptz default null,
  priority int default 0, tags text[] default null)
returns text language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off set jit = off set plan_cache_mode = force_generic_plan as $$
begin
  return @s.outbox_add_job(name, params, id, @s.outbox_encode_schedule(run_at, priority, tags));
end $$;

revoke execute on function @s.append, @s.submit, @s.schedule, @s.outbox_check_name,
  @s.outbox_compact, @s.outbox_parse, @s.outbox_new_id, @s.outbox_add, @s.outbox_is_repeated_event,
  @s.outbox_is_repeated_job, @s.outbox_write, @s.outbox_begin, @s.outbox_flush, @s.outbox_commit,
  @s.outbox_encode_params, @s.outbox_encode_schedule, @s.outbox_add_job from public;
grant execute on function @s.parse_job to public;

-- ---- The jobs as applications read them.
--
-- The records (lib/sagarun/journal/record.h) are matched as text, because PostgreSQL cannot parse
-- all JSON that a command may print.  The joins are left out of a query that does not need them.
create or replace view @s.jobs as
  select substr(s.stream, 6) as id, split_part(s.data, '"', 4) as name,
    (select case when type = 'SagaSubmitted' then 'queued'
        when type = 'SagaEnded' then substring(data from '"outcome":"([a-z]+)"')
        when starts_with(data, '{"state":') then split_part(data, '"', 4)
        when exists (select from @s.log where stream = s.stream and version > s.version
                     and type = 'SagaUndoing') then 'undoing'
        when type = 'StepStarted' then 'running' else 'waiting' end
     from @s.log where stream = s.stream and seq + 0 <= durable order by version desc limit 1)
      as state,
    @s.parse_job(s.data)->'params' as params,
    coalesce((@s.parse_job(s.data)->>'priority')::int, 0) as priority,
    array(select jsonb_array_elements_text(@s.parse_job(s.data)->'tags')) as tags,
    timestamptz 'epoch' + s.time_us * interval '1 microsecond' as submitted_at,
    (@s.parse_job(s.data)->>'at')::timestamptz as run_at,
    r.started_at, r.ended_at, r.attempts, r.worker
  from (select max(seq) as durable from @s.marks) marks
  join @s.log s on s.id = 'SagaSubmitted' and s.type = 'SagaSubmitted' and s.seq <= durable
    and starts_with(s.stream, 'saga-')
  left join lateral (
    select min(at) filter (where type = 'SagaBegun') as started_at,
      max(at) filter (where type = 'SagaEnded') as ended_at,
      count(*) filter (where type = 'StepStarted') -
        count(*) filter (where type = 'StepEnded' and strpos(data, '"stopped","cause":') > 0)
        as attempts,
      (array_agg(substring(data from ',"worker":"([^"]*)"') order by version desc)
        filter (where type = 'StepStarted'))[1] as worker
    from (select *, timestamptz 'epoch' + time_us * interval '1 microsecond' as at from @s.log
          where stream = s.stream and version > s.version and seq + 0 <= durable) records) r on true
  where not exists (
    select from @s.log where stream = s.stream and is_deletion and version > s.version
      and seq + 0 <= durable);
