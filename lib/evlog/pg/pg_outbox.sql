-- The SQL interface for applications, which docs/evlog/sql.md describes.
--
-- append() and submit() only note an event in the table `pending`.  A deferred trigger writes it to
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
-- control characters stand for the escapes of a backslash and a quote.
create or replace function @s.outbox_compact(data jsonb) returns text
language sql immutable strict as $$
  select replace(replace(
      string_agg(case when n % 2 = 1 then replace(part, ' ', '') else part end, '"' order by n),
      chr(2), E'\\"'), chr(1), E'\\\\')
  from unnest(string_to_array(replace(replace(data::text, E'\\\\', chr(1)), E'\\"', chr(2)), '"'))
    with ordinality parts(part, n)
$$;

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
  insert into @s.pending values (e.*);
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

-- As in job_requests_match(), the submitter, the priority and the start time may differ.
create or replace function @s.outbox_is_repeated_job(e @s.pending, deleted bigint) returns boolean
language plpgsql as $$
declare
  is_same boolean;
begin
  select type = e.type and
      coalesce(@s.outbox_parse(data) - array['by', 'priority', 'at'] = e.data::jsonb - 'by', false)
    into is_same from @s.log where stream = e.stream and version > deleted order by version limit 1;
  if not is_same then
    raise sqlstate 'EV002' using hint = 'Use another id.', message = format(
      'the saga %L already exists with a different name, parameters or tags', substr(e.stream, 6));
  end if;
  return is_same is not null;
end $$;

create or replace function @s.outbox_write(e @s.pending) returns void language plpgsql as $$
declare
  deleted bigint := coalesce((select version from @s.log where stream = e.stream and is_deletion
                              order by version desc limit 1), -1);
  head record;
  is_present boolean;
begin
  if (case when e.is_job then @s.outbox_is_repeated_job(e, deleted)
           else @s.outbox_is_repeated_event(e, deleted) end) then
    return;
  end if;
  select seq, version, is_deletion, is_deletion and data = '{"hard":true}' as is_erased into head
    from @s.log where stream = e.stream order by version desc limit 1;
  is_present := found and not head.is_deletion;
  if head.is_erased then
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
  -- This request is never sent again, so its number only has to differ from all earlier ones.
  perform @s.write(
    request => (select coalesce(max(seq), 0) + 1 from @s.log),
    seen => coalesce(head.seq, 0), guarded => array[e.stream], expected => '{-3}',
    initial => '{0}', id_streams => '{}', new_ids => '{}', slots => '{1}', offsets => '{0}',
    deletions => '{0}', streams => array[e.stream], types => array[e.type], ids => array[e.id],
    attributes => '{-}', datas => array[e.data]);
end $$;

create or replace function @s.outbox_commit() returns trigger
language plpgsql security definer set search_path = pg_catalog, pg_temp
set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
begin
  -- Without this lock for all stores, two transactions that write to the same two stores in
  -- opposite orders would deadlock.
  perform pg_advisory_xact_lock(hashtext('shoal outbox'), 0);
  lock @s.turn in exclusive mode;
  perform @s.outbox_write(new);
  -- A repeated event needs the mark too, because its first writer may have died before marking it.
  perform @s.mark();
  if @s.has_listeners() then
    perform pg_notify(btrim('@s', '"'), 'log');
  end if;
  delete from @s.pending where ctid = new.ctid;
  return null;
end $$;

-- ---- The functions that applications call.

create or replace function @s.append(stream text, type text, data jsonb, id text default null,
                                     expect bigint default null) returns text
language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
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
    if p.key collate "C" !~ '^[A-Za-z0-9_]{1,64}$' then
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

-- Writes the same record as journal_add_submission() in lib/sagarun.
create or replace function @s.submit(name text, params jsonb default '{}', id text default null)
returns text language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
  id := coalesce(id, @s.outbox_new_id());
  if name is null or name collate "C" !~ '^[A-Za-z0-9_][A-Za-z0-9_-]{0,63}$' then
    raise invalid_parameter_value using message = format(
      '%L is not the name of a job: use up to 64 letters, digits, _ and -', left(name, 80));
  end if;
  if id collate "C" !~ '^[A-Za-z0-9][A-Za-z0-9._+~@=-]{0,127}$' then
    raise invalid_parameter_value using message = format(
      '%L is not the id of a job: use a letter or digit, and up to 127 more of these or of ._+~@=-',
      left(id, 140));
  end if;
  perform @s.outbox_add(row('saga-' || id, 'SagaSubmitted', 'SagaSubmitted',
    format('{"saga":"%s","params":%s,"by":%s}', name,
           @s.outbox_encode_params(coalesce(params, '{}')),
           to_json(session_user || '@' || coalesce(host(inet_client_addr()), 'localhost'))),
    -1, true)::@s.pending);
  return id;
end $$;

revoke execute on function @s.append, @s.submit, @s.outbox_check_name, @s.outbox_compact,
  @s.outbox_parse, @s.outbox_new_id, @s.outbox_add, @s.outbox_is_repeated_event,
  @s.outbox_is_repeated_job, @s.outbox_write, @s.outbox_commit, @s.outbox_encode_params from public;
