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
  -- What --schema has created, as "[optional] KIND NAME", "part DESCRIPTION" or a statement of
  -- evlog_grants(), and the hash of its tokens.
  objects text[] not null default '{}',
  schema_hash bytea,
  schema_has_rows boolean not null default false);

-- ---- The statements below also run in each upgrade, so they must be repeatable.

create or replace function evlog_projection_revision() returns int language sql as 'select 5';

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
    where d.classid = o.tableoid and d.objid = o.oid and d.objsubid = 0 and d.deptype in ('e', 'i'))
$$;

create or replace function evlog_has_rows(t regclass) returns boolean language plpgsql as $$
declare
  has_rows boolean;
begin
  execute format('select exists (select from %s)', t) into has_rows;
  return has_rows;
end $$;

-- Lists the objects that this transaction has created, except those in `before`.  A visible row
-- whose transaction is still in progress must come from this transaction or its subtransactions.
create or replace function evlog_new_objects(before text[], out kind text, out identity text,
  out is_in_subtransaction boolean) returns setof record language sql as $$
  select kind, identity, distance > 0
  from evlog_objects(), mod(creator::text::bigint - txid_current() % 4294967296 + 4294967296,
                            4294967296) distance
  where case when kind || ' ' || identity <> all (before) and distance < 2147483648
             then txid_status(txid_current() + distance) = 'in progress' end
$$;

-- Lists the owners and access control lists of the objects with these names, and of their columns.
create or replace function evlog_acls(names text[], out kind text, out identity text,
  out target text, out owner regrole, out acl aclitem[], out initial_acl aclitem[])
returns setof record language sql as $$
  select replace(type, 'composite ', ''), identity, prefix || identity, owner::regrole,
         coalesce(acl, initial_acl), initial_acl
  from (select tableoid, oid, ' on ' as prefix, relowner as owner, relacl as acl,
          acldefault(case relkind when 'S' then 's' else 'r' end::"char", relowner) as initial_acl
          from pg_class where relkind in ('r', 'p', 'v', 'm', 'S', 'c')
        union all select c.tableoid, oid, format('(%I) on ', attname), relowner, attacl, null
          from pg_class c join pg_attribute on attrelid = oid
          where attacl is not null and not attisdropped
        union all select tableoid, oid, ' on routine ', proowner, proacl, acldefault('f', proowner)
          from pg_proc
        union all select tableoid, oid, null, typowner, null, null
          from pg_type where typtype in ('d', 'e')) o,
       pg_identify_object(o.tableoid, o.oid, 0)
  where o.oid >= 16384 and identity = any (names)
$$;

-- Describes the access to the objects with these names, as statements that restore it.  Row
-- security and the settings of functions are included, because they also decide what a role sees.
--
-- The statements are stored and compared as text, so their form must not change.  A grant option
-- has a statement of its own, because it can be revoked separately.
create or replace function evlog_grants(objects text[]) returns setof text language sql as $$
  select format('grant %s %s to %s %s', privilege_type, target,
                case grantee when 0 then 'public' else grantee::regrole::text end, suffix)
  from evlog_acls(objects), aclexplode(acl), unnest('{"",with grant option}'::text[]) suffix
  where (grantee <> owner or initial_acl is null) and (is_grantable or suffix = '')
  union all
  select format('revoke %s %s from %s', privilege_type, target, owner)
  from evlog_acls(objects), aclexplode(initial_acl)
  where grantee = owner and not acl @> makeaclitem(owner, owner, privilege_type, false)
  union all
  select format('alter table %s %s row level security', identity, action)
  from pg_class, pg_identify_object(tableoid, oid, 0),
       lateral (values ('enable', relrowsecurity), ('force', relforcerowsecurity)) f(action, is_set)
  where is_set and identity = any (objects)
  union all
  select format('alter view %s set (%s)', identity, setting)
  from pg_class, pg_identify_object(tableoid, oid, 0), unnest(reloptions) setting
  where relkind = 'v' and identity = any (objects) and setting !~ '=(false|off)$'
  union all
  select format('create policy %I on %I.%I as %s for %s to %s %s %s', policyname, schemaname,
                tablename, permissive, cmd,
                (select string_agg(quote_ident(r), ',') from unnest(roles) r),
                'using (' || qual || ')', 'with check (' || with_check || ')')
  from pg_policies where format('%I.%I', schemaname, tablename) = any (objects)
  union all
  select format('alter routine %s %s', identity, setting)
  from pg_proc, pg_identify_object(tableoid, oid, 0), lateral (
    select case when prosecdef then 'security definer' else 'security invoker' end
    union all select (regexp_matches(pg_get_functiondef(oid), '^ (SET \S+ TO .*)', 'gn'))[1]
      where proconfig is not null) s(setting)
  where oid >= 16384 and identity = any (objects)
$$;

-- Lists the grants that do not come from the owner, each as an array of two statements: the grant,
-- and a grant option on which it can depend.
create or replace function evlog_delegations(names text[]) returns setof text language sql as $$
  select array[format('grant %s %s to %s ', privilege_type, target,
                      case grantee when 0 then 'public' else grantee::regrole::text end),
               format('grant %s %s to %s with grant option', privilege_type, source,
                      grantor::regrole)]::text
  from evlog_acls(names), aclexplode(acl), unnest(array[target, ' on ' || identity]) source
  where not acl @> makeaclitem(grantee, owner, privilege_type, false)
$$;

-- Copies the statements that all of the old routines have in common to their successor.
create or replace function evlog_inherit(statements text[], old_routines text[], successor text)
returns text[] language sql as $$
  select statements || array(
    select replace(s, old, successor) from unnest(statements) s, unnest(old_routines) old
    where strpos(s, format(' %s ', old)) > 0
    group by 1 having count(distinct old) = cardinality(old_routines))
$$;

-- Splits a script before the statements that create objects or can change rights.  The server's
-- parser decides whether a word begins a statement: only there can a whole statement be appended,
-- whose line break would end a comment.  The division fails after parsing, so nothing runs.
create or replace function evlog_split_script(script text) returns setof text
language plpgsql as $$
declare
  part text[] := '{}';
  piece text;
  may_be_in_comment boolean := script ~ '^\s*(--|/\*)';
begin
  foreach piece in array regexp_split_to_array(
      script, '\m(?=(create|alter|insert|grant|revoke|do|call|select)\M)', 'i') loop
    part := part || piece;
    may_be_in_comment := may_be_in_comment or piece ~ ';\s*(--|/\*)';
    -- Parsing a long INSERT again at each of these words in its values would take quadratic time.
    continue when not may_be_in_comment and piece !~ '(^|;)\s*$';
    begin
      execute format(e'select 1 / 0; %salter table t alter\nc set statistics 1',
                     array_to_string(part, ''));
    exception when division_by_zero then
      return next array_to_string(part, '');
      part := '{}';
      may_be_in_comment := false;
    when others then
    end;
  end loop;
  return next array_to_string(part, '');
end $$;

-- Returns the access that a schema file would leave on its objects and on those in `names`, if each
-- object began with its grants in `pending` instead of default privileges.  Changes nothing.
--
-- A real run cannot show this: revoking a right that a new table lacks leaves no trace, and neither
-- does granting a right that it has by default.
create or replace function evlog_dry_run(parts text[], before text[], names text[], pending text[])
returns text[] language plpgsql as $$
declare
  changes_rights constant text := '^(grant|revoke|do|call|select)';
  settings text[] := array[current_setting('search_path'), current_setting('role')];
  script text := array_to_string(parts, '');
  script_role text;
  previous text := '';
  part text;
  command text;
  grants text[];
begin
  if script !~* '\mgrant\M' and not exists (select from unnest(parts) p where p ~* changes_rights)
    -- The first dry run must also show whether the arguments of a routine have changed.
    and (pending <> '{}' or not exists (select from unnest(names) n where n like '%)'))
  then
    return pending;
  end if;
  -- The script may create objects as another role, with SET ROLE.
  for command in
    select format('alter default privileges for role %I %s revoke all on %s from %s', rolname,
                  'in schema ' || nullif(namespace, 0)::regnamespace, kind,
                  case grantee when 0 then 'public' else grantee::regrole::text end)
    from pg_roles r, unnest('{tables,sequences,functions}'::text[]) kind, lateral (
      select defaclnamespace as namespace, grantee from pg_default_acl, aclexplode(defaclacl)
      where defaclrole = r.oid and grantee <> r.oid union select 0, 0) d
    where pg_has_role(r.oid, 'usage')
      and (rolname = current_user or strpos(lower(script), lower(rolname)) > 0) order by 1
  loop
    execute command;
  end loop;
  foreach part in array parts || 'select'::text loop
    if part ~* changes_rights or previous ~* changes_rights then
      script_role := current_setting('role');
      perform set_config('role', settings[2], true);
      foreach command in array pending loop
        begin
          execute command;
          pending := array_remove(pending, command);
          -- No grant can be restored between the creation and the revocation.
          if previous ~* '^do' and exists (
              select from regexp_matches(lower(previous), '\mrevoke\M[^;]*\mfrom\M([^;]*)', 'g') r
              where regexp_split_to_array(r[1], '\W+')
                    @> array[lower(substring(command from '.* to "?(\w+)'))]) then
            raise sqlstate 'EV078' using message = 'a DO block creates an object and also revokes '
              'rights, which --rebuild cannot keep apart; move the REVOKE out of that block';
          end if;
        exception when undefined_table or undefined_column or undefined_function or undefined_object
          or invalid_schema_name or invalid_grant_operation or wrong_object_type then
        end;
      end loop;
      perform set_config('role', script_role, true);
    end if;
    execute part;
    previous := part;
  end loop;
  perform set_config('search_path', settings[1], true), set_config('role', settings[2], true);
  grants := array(select evlog_grants(names || array(
                    select identity from evlog_new_objects(before))));
  raise sqlstate 'EV001';
exception when sqlstate 'EV001' then
  -- Prepared statements survive a rollback, and the next run would fail to create them again.
  perform evlog_deallocate(name) from pg_prepared_statements
    where from_sql and prepare_time >= statement_timestamp();
  return grants;
end $$;

-- Runs the statements in `wanted`, and withdraws all other grants on the objects with these names.
-- Fails if a role would still have more access than that.
create or replace function evlog_set_access(names text[], wanted text[]) returns void
language plpgsql as $$
declare
  allowed text[] := array(select replace(g, ' with grant option', ' ') from unnest(wanted) g);
  command text;
begin
  -- Revoking a right on a table also revokes it on the columns, so the grants come later.  The
  -- caller's own grant options come last, or it would replace the owner as the grantor.
  for command in
    select regexp_replace(g, '^grant (.*) to (\w+|(?:"[^"]*")+) [a-z ]*$',
                          'revoke \1 from \2 cascade') as statement
    from (select evlog_grants(names) except select unnest(wanted)) e(g) where g like 'grant %'
    union all (select g from unnest(wanted) g order by g like 'grant %', pg_has_role(substring(
      g from '^grant .* to (\w+|(?:"[^"]*")+) with grant option$')::regrole, 'usage') is true)
  loop
    begin
      execute command;
    -- The new schema may lack the object, or have another kind of object with its name.
    exception when undefined_table or undefined_column or undefined_function or undefined_object
        or invalid_schema_name or invalid_grant_operation or duplicate_object
        or wrong_object_type then
      if command like 'create policy %' and sqlstate in ('42703', '42883') then
        raise '%; drop or change this policy first: %', sqlerrm, command;
      elsif sqlstate <> '42710' and to_regclass(substring(command from
          '^(?:alter table|create policy .*? on) (.*?) (?:enable row|as RESTRICTIVE)')) is not null
      then
        raise sqlstate 'EV078' using message = format(
          '--rebuild would expose hidden rows: %s; undo this first: %s', sqlerrm, command);
      end if;
    end;
  end loop;
  -- REVOKE does not fail if it lacks the authority to withdraw a grant.
  select g into command from evlog_grants(names) g where g like 'grant %'
    except select unnest(wanted || allowed);
  if found then
    raise sqlstate 'EV078' using message = format(
      '--rebuild would widen access, because it cannot undo "%s"; change the schema file or the '
      'default privileges', command);
  end if;
end $$;

-- Undoes the policies and settings of routines that the schema file has just repeated, although
-- they were changed outside it.  Returns the outside statements that the file does not override.
create or replace function evlog_keep_changes(names text[], old_file text[], old_access text[])
returns setof text language plpgsql as $$
declare
  setting constant text := '^(alter routine .*?\) (?:security|SET \S+ TO) )';
  access text[] := array(select evlog_grants(names));
  command text;
begin
  for command in
    select coalesce('drop ' || substring(g from '^create (policy .*?) as (?:PERMISS|RESTRICT)IVE'),
                    substring(g from '^(alter routine .* security) definer$') || ' invoker',
                    regexp_replace(g, ' SET (\S+) TO .*', ' reset \1'))
    from unnest(access) g
    where g ~ '^(create policy|alter routine .*( SET |definer$))'
      and g = any (old_file) and g <> all (old_access)
  loop
    execute command;
  end loop;
  return query select g from unnest(old_access) g
    where g not like 'grant %' and g <> all (old_file) and not exists (
      select from unnest(access) a
      where starts_with(a, substring(g from setting)) and a <> all (old_file)
        -- Revision 3 recorded no settings.  In doubt, a routine does not gain its owner's rights.
        and (a = g or g not like '% security invoker'));
end $$;

-- Runs the text of --schema, and records what it has created.  In a rebuild, it also restores the
-- owners and the access that evlog_begin() has saved; docs/evlog/projections.md has the rules.
create or replace function evlog_run_schema(projection text, script text) returns void
language plpgsql as $$
declare
  before text[] := array(select kind || ' ' || identity from evlog_objects());
  settings text[] := array[current_setting('search_path'), current_setting('lock_timeout'),
    current_setting('synchronous_commit')];
  runner regrole := quote_ident(current_user);
  owners jsonb := nullif(current_setting('evlog.owners', true), '');
  names text[] := array(select jsonb_object_keys(owners));
  old_access text[] := nullif(current_setting('evlog.access', true), '');
  -- Revision 3 recorded a grant with its option as a single statement.
  old_file text[] := array(select unnest(array[o, replace(o, ' with grant option', ' ')])
                           from evlog_projection, unnest(objects) o where name = projection);
  delegations text[] := array(
    select d from unnest(nullif(current_setting('evlog.delegations', true), '')::text[]) d
    where d::text[] <@ old_access group by d);
  parts text[] := array(select evlog_split_script(script));
  file_access text[] := evlog_dry_run(parts, before, names, '{}');
  file_grants text[] := array(select g from unnest(file_access) g where g like 'grant %');
  routines text[] := array(select substring(g from '^alter routine (.*) security \w+$') as r
                           from unnest(file_access) g except select null);
  successor text;
  old_routines text[];
  grants text[];
  lost text[];
  created text[];
  new_tables text[];
  command text;
begin
  if current_setting('evlog.grants', true) <> '' then  -- Revision 3 of evlog_begin() has run.
    raise serialization_failure using message = 'the schema was upgraded during the rebuild';
  end if;
  for successor, old_routines in
    select r, array_agg(old) from unnest(routines) r, unnest(names) old
    where r <> all (names) and old <> all (routines)
      and starts_with(old, split_part(r, '(', 1) || '(') group by r
  loop
    if (select count(distinct owners ->> old) from unnest(old_routines) old) > 1 then
      raise sqlstate 'EV078' using message = format(
        '%s replaces routines that have different owners; give them one owner first', successor);
    end if;
    names := names || successor;
    owners := owners || jsonb_build_object(successor, owners ->> old_routines[1]);
    old_access := evlog_inherit(old_access, old_routines, successor);
    old_file := evlog_inherit(old_file, old_routines, successor);
  end loop;
  grants := array(select g from unnest(old_access) g
                  where g like 'grant %' and g <> all (old_file));
  grants := case grants when '{}' then file_grants
            else evlog_dry_run(parts, before, names, grants) end;
  execute script;
  -- A SET in the script would otherwise reach later batches, and other clients of a pooler.
  reset all;
  perform set_config('search_path', settings[1], true),
          set_config('lock_timeout', settings[2], true),
          set_config('synchronous_commit', settings[3], true);
  select coalesce(array_agg(identity), '{}'), array_agg(identity) filter (where kind = 'table')
    into created, new_tables from evlog_new_objects(before);
  update evlog_projection
    set schema_hash = sha256(convert_to(script, 'UTF8')),
        objects = file_grants || delegations || array(
          select concat(case when kind <> 'table' and is_in_subtransaction or identity in (
                          select (pg_identify_object('pg_class'::regclass, partrelid, 0)).identity
                          from pg_partitioned_table) then 'optional ' end,
                        kind, ' ', identity) from evlog_new_objects(before)
          union select o from unnest(objects) o where replace(o, 'optional ', '') = any (before)
          union select g from evlog_grants(created) g where g !~ '^(grant|revoke) '
          union select format('owner %s %s', identity, owner) from evlog_acls(created)
            where owner <> runner),
        tables = array(select distinct t from unnest(tables || new_tables) t
                       where to_regclass(t) is not null),
        schema_has_rows = exists (select from unnest(new_tables) t
                                  where evlog_has_rows(t::regclass))
    where name = projection;

  -- New objects go to the owner of the old tables, so that an administrator's rebuild does not take
  -- them from the role that runs the projection.
  for command in
    select format('alter %s %s owner to %s', kind, identity, old_owner)
    from evlog_acls(created || names), coalesce(owners ->> identity, case owner when runner
      then (select min(owners ->> t) from unnest(names) t where 'table ' || t = any (old_file))
      end) old_owner
    where old_owner::regrole <> owner
      and (owner = runner or format('owner %s %s', identity, owner) = any (old_file))
      and (identity = any (created) or kind = 'table')
    order by kind = 'sequence'
  loop
    begin
      execute command;
    exception when feature_not_supported then  -- A column's sequence follows its table.
    when insufficient_privilege then
      raise insufficient_privilege using message = format(
        '%s; rebuild as a role that may run "%s"', sqlerrm, command);
    end;
  end loop;
  if names = '{}' then
    return;
  end if;
  -- The dry runs cannot show the runner's grants, because it owned the objects there.  Revision 3
  -- recorded default privileges as grants of the file, so the real run must confirm those.
  grants := array(
    select g from unnest(grants) g where g like 'grant %'
    except (select unnest(old_file) except select unnest(old_access))
    union select g from unnest(old_access) g
      where g like 'grant %' and strpos(g, format(' to %s ', runner)) > 0
    union (select unnest(old_access) intersect select g from evlog_grants(names) g
           where g like 'grant %'));
  -- Delegated grants are restored in the owner's name, so the server cannot cascade a REVOKE.
  loop
    lost := array(select g from unnest(grants) g, unnest(delegations) d, cast(d as text[]) pair
                  where replace(g, ' with grant option', ' ') = pair[1] and g <> all (file_grants)
                  group by g having bool_and(pair[2] <> all (grants)));
    exit when lost = '{}';
    grants := array(select unnest(grants) except select unnest(lost));
  end loop;
  grants := grants || array(select evlog_keep_changes(names, old_file, old_access));
  perform evlog_set_access(names, grants);
end $$;

-- Drops objects without CASCADE, so that nothing of another owner is lost.  Each pass drops the
-- kinds of object on which nothing depends any more.
--
-- A schema file catches errors to share a type or function with other models.  Such an object is
-- optional: it stays if it is still in use.  A partitioned table is optional too, and also stays if
-- it has partitions that are not in the file.
create or replace function evlog_drop_objects(objects text[]) returns void language plpgsql as $$
declare
  command text;
  is_optional boolean;
  obstacle text;
  has_dropped boolean;
begin
  loop
    obstacle := null;
    has_dropped := false;
    for command, is_optional in
      select format('drop %s if exists %s', kind, string_agg(identity, ', ')), optional is not null
      from evlog_objects() o left join unnest(objects) optional
        on optional = format('optional %s %s', kind, identity)
      where kind || ' ' || identity = any (objects) or optional is not null and not exists (
        select from pg_inherits, pg_identify_object('pg_class'::regclass, inhrelid, 0) child
        where (pg_identify_object('pg_class'::regclass, inhparent, 0)).identity = o.identity
          and not array['table ' || child.identity, 'optional table ' || child.identity] && objects)
      group by kind, optional
      order by 2 desc, kind = 'table'  -- Other obstacles may only follow from that of a table.
    loop
      begin
        execute command;
        has_dropped := true;
      exception when dependent_objects_still_exist then
        get stacked diagnostics obstacle = pg_exception_detail;
      end;
    end loop;
    exit when obstacle is null;
    continue when has_dropped;
    if not is_optional then
      raise sqlstate 'EV078' using message = format(
        '--rebuild must drop the tables to run --schema again, but %s; drop that object, or '
        'alter the tables yourself and omit --schema', split_part(obstacle, e'\n', 1));
    end if;
    exit;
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
-- text of --schema next if needs_schema is set.  `script` has only the tokens of that text.
create or replace function evlog_begin(projection text, new_program text, new_selector text,
  new_store text, script text, is_rebuild boolean, out needs_schema boolean, out build text)
language plpgsql as $$
declare
  m record;
  other record;
  names text[];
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
    -- The sequences of identity columns, and partitions, are dropped with their tables.
    names := m.tables || array(
      select identity from evlog_objects() where array[
        kind || ' ' || identity, format('optional %s %s', kind, identity)] && m.objects
      union select (pg_identify_object(classid, objid, 0)).identity
        from unnest(m.tables) t join pg_depend on refobjid = to_regclass(t)
        where classid = 'pg_class'::regclass and deptype in ('a', 'i'));
    -- Revision 3 did not record the settings and grants of routines.  They come from the file if
    -- the routine has not changed since the transaction that created the tables.  Unlike a
    -- table's own row, the dependency of its row type is not rewritten later.
    update evlog_projection set objects = objects || array(
        select g from evlog_grants(array(
          select identity from evlog_objects() where identity = any (names) and creator in (
            select d.xmin from pg_depend d, unnest(m.tables) t
            where refobjid = to_regclass(t) and classid = 'pg_type'::regclass))) g
        where g like 'alter routine %' or g like 'grant EXECUTE %')
      where name = projection and not exists (
        select from unnest(objects) o where o like 'alter routine %');
    perform set_config('evlog.access', array(select evlog_grants(names))::text, true),
            set_config('evlog.delegations', array(select evlog_delegations(names) union
              select o from unnest(m.objects) o where o like '{%')::text, true),
            set_config('evlog.owners', jsonb_object_agg(identity, owner::text)::text, true)
      from evlog_acls(names);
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
  evlog_deallocate, evlog_apply, evlog_grants, evlog_plan_batch, evlog_new_objects, evlog_acls,
  evlog_split_script, evlog_dry_run, evlog_set_access, evlog_delegations, evlog_inherit,
  evlog_keep_changes from public;
