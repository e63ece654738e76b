-- The table and the functions that `evlog project` keeps beside a read model in PostgreSQL.
--
-- Names are not qualified, so they follow the search path, like the tables of the model.  The
-- functions have the rights of their caller.  SQLSTATE EV078 means that the user must change the
-- setup.

create table evlog_projection (
  name text primary key,
  sequence bigint not null,
  recorded bigint not null,
  program text not null,
  selector text not null,
  store text not null,
  -- The time at which the model was created or rebuilt, which tells one rebuild from another.
  built timestamptz not null default clock_timestamp(),
  -- The tables that a rebuild empties.  Names, unlike oids, survive a dump and a restore.
  tables text[] not null default '{}',
  -- What --schema has created, as "KIND NAME" or a GRANT statement, and the hash of its text.
  objects text[] not null default '{}',
  schema_hash bytea,
  schema_has_rows boolean not null default false);

-- ---- The statements below also run in each upgrade, so they must be repeatable.

create or replace function evlog_projection_revision() returns int language sql as 'select 3';

-- Lists the objects that a schema file can create and that DROP TABLE does not remove.
create or replace function evlog_objects(out kind text, out identity text, out creator xid)
returns setof record language sql as $$
  select case i.type when 'composite type' then 'type' else i.type end, i.identity, o.xmin
  from (select tableoid, oid, xmin from pg_class where relkind in ('r', 'p', 'v', 'm', 'S', 'c')
        union all select tableoid, oid, xmin from pg_proc where prokind in ('f', 'p')
        union all select tableoid, oid, xmin from pg_type where typtype in ('d', 'e')) o,
       pg_identify_object(o.tableoid, o.oid, 0) i
  where o.oid >= 16384 and not exists (
    select from pg_depend d
    where d.classid = o.tableoid and d.objid = o.oid and d.deptype in ('e', 'i'))
$$;

create or replace function evlog_has_rows(t regclass) returns boolean language plpgsql as $$
declare
  has_rows boolean;
begin
  execute format('select exists (select from %s)', t) into has_rows;
  return has_rows;
end $$;

-- Lists the statements that restore the rights of other roles on these objects.  Row security is
-- included, because the grants alone would expose rows that a policy has hidden.
create or replace function evlog_grants(objects text[]) returns setof text language sql as $$
  select format('grant %s %s on %s to %s %s', privilege_type, '(' || quote_ident(attname) || ')',
                identity, case grantee when 0 then 'public' else grantee::regrole::text end,
                case when is_grantable then 'with grant option' end)
  from (select tableoid, oid, relowner, null as attname, relacl as acl from pg_class
        union all select c.tableoid, oid, relowner, attname, attacl
          from pg_class c join pg_attribute on attrelid = oid and not attisdropped) o,
       aclexplode(acl), pg_identify_object(o.tableoid, o.oid, 0)
  where grantee <> relowner and type || ' ' || identity = any (objects)
  union all
  select format('alter table %s %s row level security', identity, action)
  from pg_class, pg_identify_object(tableoid, oid, 0),
       lateral (values ('enable', relrowsecurity), ('force', relforcerowsecurity)) f(action, is_set)
  where is_set and 'table ' || identity = any (objects)
  union all
  select format('alter view %s set (%s)', identity, setting)
  from pg_class, pg_identify_object(tableoid, oid, 0), unnest(reloptions) setting
  where 'view ' || identity = any (objects) and setting !~ '=(false|off)$'
  union all
  select format('create policy %I on %I.%I as %s for %s to %s %s %s', policyname, schemaname,
                tablename, permissive, cmd,
                (select string_agg(quote_ident(r), ',') from unnest(roles) r),
                'using (' || qual || ')', 'with check (' || with_check || ')')
  from pg_policies where format('table %I.%I', schemaname, tablename) = any (objects)
$$;

-- Runs the text of --schema, records what it has created, and restores the owner and the grants
-- that evlog_begin() has saved.
create or replace function evlog_run_schema(projection text, script text) returns void
language plpgsql as $$
declare
  before text[] := array(select kind || ' ' || identity from evlog_objects());
  settings text[] := array[current_setting('search_path'), current_setting('lock_timeout'),
                           current_setting('synchronous_commit')];
  grants text[] := nullif(current_setting('evlog.grants', true), '');
  owner text := nullif(current_setting('evlog.owner', true), '');
  command text;
  own_xid xid;
  created text[];
  new_tables text[];
begin
  update evlog_projection set schema_hash = sha256(convert_to(script, 'UTF8'))
    where name = projection returning xmin into own_xid;
  execute script;
  -- A SET in the script would otherwise reach later batches, and other clients of a pooler.
  reset all;
  perform set_config('search_path', settings[1], true),
          set_config('lock_timeout', settings[2], true),
          set_config('synchronous_commit', settings[3], true);
  -- The test of the creator leaves out what other sessions have created meanwhile.
  select coalesce(array_agg(kind || ' ' || identity), '{}'),
         coalesce(array_agg(identity) filter (where kind = 'table'), '{}')
    into created, new_tables
    from evlog_objects() where creator = own_xid and kind || ' ' || identity <> all (before);
  -- An administrator's rebuild must not take the tables from the role that runs the projection.
  for command in select format('alter %s owner to %s', o, owner) from unnest(created) o
                 where owner <> quote_ident(current_user) order by o like 'sequence %' loop
    execute command;
  end loop;
  update evlog_projection
    set objects = created || array(select evlog_grants(created)),
        tables = array(select distinct t from unnest(tables || new_tables) t
                       where to_regclass(t) is not null),
        schema_has_rows = exists (select from unnest(new_tables) t
                                  where evlog_has_rows(t::regclass))
    where name = projection;
  foreach command in array coalesce(grants, '{}') loop
    begin
      execute command;
    -- The new schema may lack the object, or have another kind of object with its name.
    exception when undefined_table or undefined_column or invalid_grant_operation
        or duplicate_object or undefined_object or wrong_object_type then
      if sqlstate = '42703' and command like 'create policy %' then
        raise '%; drop or change this policy first: %', sqlerrm, command;
      end if;
    end;
  end loop;
end $$;

-- Drops objects without CASCADE, so that nothing of another owner is lost.  Each pass drops the
-- kinds of object on which nothing depends any more.
create or replace function evlog_drop_objects(objects text[]) returns void language plpgsql as $$
declare
  command text;
  obstacle text;
  has_dropped boolean;
begin
  loop
    obstacle := null;
    has_dropped := false;
    for command in
      select format('drop %s if exists %s', kind, string_agg(identity, ', '))
      from evlog_objects() where kind || ' ' || identity = any (objects) group by kind
      order by kind = 'table'  -- Other obstacles may only follow from that of a table.
    loop
      begin
        execute command;
        has_dropped := true;
      exception when dependent_objects_still_exist then
        get stacked diagnostics obstacle = pg_exception_detail;
      end;
    end loop;
    exit when obstacle is null;
    if not has_dropped then
      raise sqlstate 'EV078' using message = format(
        '--rebuild must drop the tables to run --schema again, but %s; drop that object, or '
        'alter the tables yourself and omit --schema', split_part(obstacle, e'\n', 1));
    end if;
  end loop;
end $$;

-- Empties the tables of a projection.  DELETE, unlike TRUNCATE, lets readers see the old rows.
create or replace function evlog_empty_tables(projection text) returns void language plpgsql as $$
declare
  own regclass[] := array(select to_regclass(t) from evlog_projection, unnest(tables) t
                          where name = projection and to_regclass(t) is not null);
  other record;
begin
  select conrelid::regclass as child, confrelid::regclass as parent into other from pg_constraint
    where confrelid = any (own) and conrelid <> all (own) and confdeltype in ('c', 'n', 'd')
      and conparentid = 0;
  if found then
    raise sqlstate 'EV078' using message = format(
      '--rebuild would change the table %s through its foreign key to %s; drop that key first',
      other.child, other.parent);
  end if;
  -- Foreign keys between the tables are checked at the end of this single statement.
  if own <> '{}' then
    execute (select 'with ' || string_agg(format('d%s as (delete from %s)', n, t), ', ')
                    || ' select'
             from unnest(own) with ordinality u(t, n));
  end if;
end $$;

-- Creates the row of a projection, and for a rebuild resets the model.  The caller must run the
-- text of --schema next if needs_schema is set.
create or replace function evlog_begin(projection text, new_program text, new_selector text,
  new_store text, script text, is_rebuild boolean, out needs_schema boolean, out build text)
language plpgsql as $$
declare
  m record;
  other record;
  grants text[];
begin
  perform pg_advisory_xact_lock(hashtext('evlog projection'), hashtext(projection));
  insert into evlog_projection (name, sequence, recorded, program, selector, store)
    values (projection, 0, 0, new_program, new_selector, new_store) on conflict do nothing;
  select * into m from evlog_projection where name = projection for update;
  needs_schema := script is not null and m.schema_hash is null and m.tables = '{}';
  if m.store <> new_store then
    raise sqlstate 'EV078' using message = 'another store has just created this projection';
  elsif not is_rebuild then
    return;
  end if;

  select name, t into other from evlog_projection, unnest(tables) t
    where name <> projection and t = any (m.tables);
  if found then
    raise sqlstate 'EV078' using message = format(
      'the projection ''%s'' also writes to the table %s: --rebuild is not possible',
      other.name, other.t);
  elsif script is null and m.schema_has_rows then
    raise sqlstate 'EV078' using message =
      '--rebuild needs --schema FILE, because the schema of this model inserts rows';
  end if;
  needs_schema := script is not null and (
    m.schema_has_rows or m.schema_hash is distinct from sha256(convert_to(script, 'UTF8'))
    or exists (select from unnest(m.tables) t where to_regclass(t) is null));
  if needs_schema then
    -- The grants of the old schema file are left out, so that the new file can withdraw them.
    -- Those that were revoked since must not return, for example through default privileges.
    grants := array(select evlog_grants(m.objects));
    grants := array(
      select regexp_replace(g, '^grant (.*) to (\w+|(?:"[^"]*")+) [a-z ]*$', 'revoke \1 from \2')
      from unnest(m.objects) g
      where g like 'grant %' and g <> all (grants)
        and not exists (select from unnest(m.tables) t where to_regclass(t) is null))
      || array(select unnest(grants) except select unnest(m.objects));
    perform set_config('evlog.grants', grants::text, true), set_config('evlog.owner', (
      select min(relowner::regrole::text) from pg_class, unnest(m.tables) t
      where oid = to_regclass(t) and 'table ' || t = any (m.objects)), true);
    perform evlog_drop_objects(m.objects);
  end if;
  perform evlog_empty_tables(projection);
  update evlog_projection
    set sequence = 0, recorded = 0, program = new_program, selector = new_selector, built = default
    where name = projection returning extract(epoch from built) into build;
end $$;

-- Lists the tables that this transaction has locked for writing.
create or replace function evlog_locked_tables() returns text[] language sql as $$
  select array(select (pg_identify_object(c.tableoid, c.oid, 0)).identity
               from pg_locks l join pg_class c on c.oid = l.relation
               where l.pid = pg_backend_pid() and l.mode = 'RowExclusiveLock'
                 and c.relkind in ('r', 'p') and c.oid >= 16384)
$$;

-- Makes a table part of the model when the program first writes to it, unless it has rows of
-- another origin, which a rebuild must not delete.
create or replace function evlog_adopt_table(projection text, t text, is_rebuild boolean)
returns void language plpgsql as $$
declare
  owners text[] := array(select name from evlog_projection where t = any (tables));
begin
  if projection = any (owners) then
    return;
  elsif not evlog_has_rows(t::regclass) or (owners <> '{}' and not is_rebuild) then
    update evlog_projection set tables = tables || t where name = projection;
  elsif is_rebuild then
    raise sqlstate 'EV078' using message = format(
      'the table %s has rows that this projection may not have written; empty or rename that '
      'table before --rebuild', t);
  end if;
end $$;

-- Prepares a statement, and returns the types of its parameters.  Preparing locks the tables that
-- the statement writes to, which is how they are found even in the program's own SQL.
create or replace function evlog_prepare(handle text, statement text, projection text,
  adopts boolean, is_rebuild boolean) returns regtype[] language plpgsql as $$
declare
  before text[] := case when adopts then evlog_locked_tables() end;
begin
  execute format('prepare %I as %s', handle, statement);
  if adopts then
    perform evlog_adopt_table(projection, t, is_rebuild)
      from unnest(evlog_locked_tables()) t where t <> all (before);
  end if;
  return (select parameter_types from pg_prepared_statements where name = handle);
end $$;

create or replace function evlog_deallocate(pattern text) returns void language plpgsql as $$
declare
  handle text;
begin
  for handle in select name from pg_prepared_statements where name like pattern loop
    execute format('deallocate %I', handle);
  end loop;
end $$;

-- Plans a batch of a rebuild.  Within the rebuild's transaction the server cannot remove old
-- versions of a row, and a lookup by key visits all of them.  Both results avoid such lookups:
--
-- `merged` is `arguments`, but with the increments of a counter summed in its second upsert, and
-- with null for its later upserts.  Increments are merged only if no trigger, constraint, rounding
-- or other statement can depend on the intermediate values.  They must not be negative, so that
-- the sum overflows if any intermediate value does.
--
-- `row_ids` gives equal numbers to the upserts of one row, which can then find it by its address.
--
-- The patterns match the statements of sql_put_update() in sql.c.
create or replace function evlog_plan_batch(slots bigint[], statements text[], inserts text[],
  arguments text[], out merged text[], out row_ids int[]) language sql as $$
  with shapes as materialized (
    select slot, c.oid, cardinality(key_columns) as keys, counters,
      relkind = 'r' and not (relhasrules or relhassubclass or row_security_active(c.oid))
        and c.oid not in (select tgrelid from pg_trigger where not tgisinternal) as is_plain,
      exists (select from pg_index where indrelid = c.oid and indisunique and indpred is null
              and indimmediate and indkey::int2[] <@ key_columns) as has_key,
      not (relhastriggers or has_generated) and relchecks = 0
        and 1 = (select count(*) from pg_index where indrelid = c.oid
                 and (indisunique or indisexclusion or coalesce(indexprs, indpred) is not null))
        and count(*) over (partition by c.oid) = 1 as is_unconstrained
    from unnest(slots, statements, inserts) u(slot, statement, ins)
      left join pg_class c on c.oid = to_regclass(substring(ins from '(?:"[^"]*")+')), lateral (
        select array_agg(attnum) filter (where strpos(statement, name || '=') > 0) as key_columns,
          count(*) filter (where strpos(statement, name || ',0)+') > 0 and atttypmod = -1
                           and atttypid = any ('{int2,int4,int8,numeric}'::regtype[])) as counters,
          bool_or(attgenerated <> '') as has_generated
        from pg_attribute, format('."%s"', attname) name where attrelid = c.oid) a
    where statement <> ''),
  outputs as (
    select n, argument, args, keys,
      case when is_plain and has_key then min(n) over same_row end as row_id,
      bool_and(is_plain is true) over () and bool_and(has_key and is_unconstrained
        and cardinality(args) = keys + counters and args[keys + 1:]::text ~ '^[{0-9,}]+$')
        over (partition by oid) and n > min(n) over same_row as merges
    from unnest(slots, arguments) with ordinality u(slot, argument, n) join shapes using (slot),
      cast(argument as text[]) args
    -- A batch with too many statements reuses slots, and is left as it is.
    where (select count(*) = count(distinct slot) from shapes)
    window same_row as (partition by oid, args[:keys])),
  sums as (
    select n, (key || array_agg(total::text order by i))::text as sum
    from (select min(n) as n, args[:keys] as key, i, sum(value::numeric) as total
          from outputs, unnest(args[keys + 1:]) with ordinality v(value, i)
          where merges group by row_id, key, i) s group by n, key)
  select coalesce(array_agg(case when merges then sum else argument end order by n), arguments),
         array_agg(row_id::int order by n)
  from outputs left join sums using (n)
$$;

-- Applies a batch and moves the position, if the position is from_seq.
--
-- The five arrays have an element for each output; cmd/evlog/project/pg_batch.c describes them.
-- `found_at` is null if the position was as expected, and otherwise the actual position.  If an
-- output is at fault, nothing is changed, and `failed` is its index, from 1.
--
-- Statements are prepared so that the server infers the types of their parameters, and plans them
-- only once.  They are deallocated before the call returns, so a pooler sees no state.
create or replace function evlog_apply(path text, wait_ms int, projection text, own_program text,
  from_seq bigint, to_seq bigint, to_recorded bigint, adopts boolean, is_rebuild boolean,
  slots bigint[], statements text[], inserts text[], kinds text[], arguments text[],
  out found_at bigint, out failed bigint, out reason text)
language plpgsql set jit = off as $$
declare
  o record;
  m record;
  types regtype[];
  json_types constant regtype[] := '{json,jsonb}';
  has_json boolean[];   -- by slot: a parameter has the type json or jsonb
  is_json boolean[] := array_fill(false, array[64, 256]);   -- by slot and parameter
  commands text[];      -- by slot: a statement that cannot be prepared, or null
  has_insert boolean[]; -- by slot
  args text[];
  list text;
  changed text;
  merged text[] := arguments;
  row_ids int[];
  addresses tid[];      -- by row id: the newest version of the row
begin
  perform set_config('search_path',
                     coalesce(quote_ident(path), current_setting('search_path')), true),
          set_config('lock_timeout', wait_ms::text, true);
  if current_setting('synchronous_commit') in ('off', 'local', 'remote_write') then
    set local synchronous_commit = on;
  end if;
  -- This waits for an earlier attempt whose connection has broken, and then sees its outcome.
  select sequence, program, tables into m from evlog_projection where name = projection for update;
  if not found or m.program <> own_program then
    found_at := -1;
    return;
  elsif m.sequence <> from_seq then
    found_at := m.sequence;
    return;
  end if;
  -- A cancelled call leaves its statements in the session.
  perform evlog_deallocate('evlog %');
  if is_rebuild then
    select * into merged, row_ids from evlog_plan_batch(slots, statements, inserts, arguments);
  end if;

  loop begin
    for o in select * from unnest(slots, statements, inserts, kinds, merged, row_ids)
             with ordinality u(slot, statement, ins, kind, argument, row_id, n)
             where argument is not null loop
      failed := o.n;
      args := o.argument::text[];
      if o.statement <> '' then
        if o.statement ~* ('\m(update|into|delete\s+from|table|truncate)\s+'
                           || '(\S+\.)?"?evlog_projection\M') then
          raise 'the table evlog_projection is reserved for evlog';
        end if;
        perform evlog_deallocate(format('evlog %s %%', o.slot));
        if o.row_id is not null then
          o.statement := regexp_replace(o.statement, '1$', 'ctid');
        end if;
        commands[o.slot] := case when o.statement ~* '^\s*(create|alter|drop|truncate)\s'
                                 then o.statement end;
        types := case when commands[o.slot] is not null then '{}' else evlog_prepare(
          format('evlog %s first', o.slot), o.statement, projection, adopts, is_rebuild) end;
        has_insert[o.slot] := o.ins <> '';
        if has_insert[o.slot] then
          perform evlog_prepare(format('evlog %s insert', o.slot), o.ins, projection, false, false);
        end if;
        if o.row_id is not null then
          execute format('prepare "evlog %s again" as %s and ctid = $%s returning ctid', o.slot,
                         regexp_replace(o.statement, 'RETURNING ctid$', ''), cardinality(args) + 1);
        end if;
        if cardinality(types) <> cardinality(args) then
          raise 'the statement has % parameters, but "args" has % values',
            cardinality(types), cardinality(args);
        end if;
        has_json[o.slot] := types && json_types;
        for i in 1 .. cardinality(types) loop
          is_json[o.slot][i] := types[i] = any (json_types);
        end loop;
      end if;

      if has_json[o.slot] then
        for i in 1 .. cardinality(args) loop
          continue when not is_json[o.slot][i];
          args[i] := case substr(o.kind, i, 1) when 's' then to_json(args[i])::text
                     when 'b' then args[i]::boolean::text else args[i] end;
        end loop;
      end if;
      -- EXECUTE of a prepared statement takes only literals, which %L quotes.
      list := case when args = '{}' then '' else
        format('(%L' || repeat(',%L', cardinality(args) - 1) || ')', variadic args) end;
      if not has_insert[o.slot] then
        execute coalesce(commands[o.slot], 'execute "evlog ' || o.slot || ' first"' || list);
        continue;
      end if;
      changed := addresses[o.row_id];
      if changed is not null then
        execute format('execute "evlog %s again"%s,%L)', o.slot, left(list, -1), changed)
          into changed;
      end if;
      -- The address is outdated if another statement has changed the row.
      if changed is null then
        execute 'execute "evlog ' || o.slot || ' first"' || list into changed;
      end if;
      if o.row_id is not null then
        addresses[o.row_id] := changed;
      end if;
      continue when changed is not null;
      execute 'execute "evlog ' || o.slot || ' insert"' || list into changed;
      if changed is null then
        raise 'the row exists but cannot be found by its key';
      end if;
    end loop;
    failed := null;
    exit;
  exception when others then
    perform evlog_deallocate('evlog %');
    -- Errors in values, constraints, statements and triggers are the event's fault.  A missing
    -- right, a lock or a full disk is not, and must never cause an event to be parked.
    if sqlstate = '42501' or sqlstate !~ '^(0A|2[1237BF]|3F|4[24]|54|P0)' then
      raise;
    elsif sqlstate = '42P01'
          and not exists (select from unnest(m.tables) t where to_regclass(t) is not null) then
      raise sqlstate 'EV078' using message = sqlerrm ||
        '; use --schema FILE to create the tables, with --rebuild if they were dropped';
    end if;
    if merged = arguments then
      reason := sqlerrm;
      return;
    end if;
    -- Only the unmerged outputs show which event is at fault.
    merged := arguments;
  end; end loop;
  perform evlog_deallocate('evlog %');
  update evlog_projection set sequence = to_seq, recorded = to_recorded
    where name = projection and sequence = from_seq;
  if not found then
    raise sqlstate 'EV078' using message = 'the program has changed the table evlog_projection';
  end if;
end $$;

revoke execute on function evlog_objects, evlog_has_rows, evlog_run_schema, evlog_drop_objects,
  evlog_empty_tables, evlog_begin, evlog_locked_tables, evlog_adopt_table, evlog_prepare,
  evlog_deallocate, evlog_apply, evlog_grants, evlog_plan_batch from public;
