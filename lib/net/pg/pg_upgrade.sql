-- Upgrades the part "@part" of a schema to revision @revision.  The statement is atomic.  It
-- does nothing if the part is missing or up to date, so it can be repeated after a lock timeout.
do $upgrade$
declare
  settings constant text[] := array[current_setting('role'), current_setting('search_path'),
                                    current_setting('lock_timeout')];
  namespace constant oid := to_regnamespace('@s');
  main record;
  revision int;
  is_due boolean;
  old_routines oid[];
  public_routines oid[];
  script text;
  command text;
begin
  -- Other sessions queue up while the upgrade waits for a table.  Its waits add up to less than
  -- the default deadlock_timeout, so a deadlock rolls back the upgrade and not an application.
  set local lock_timeout = '200ms';
  set local search_path = pg_catalog, pg_temp;
  perform pg_advisory_xact_lock(hashtext('shoal schema'), hashtext('@s'));
  select proowner, proacl into main from pg_proc
    where pronamespace = namespace and proname = '@routine';
  revision := coalesce((select substring(prosrc from '[0-9]+')::int from pg_proc
                        where pronamespace = namespace and proname = '@part_revision'), 1);
  is_due := revision < @revision;
  -- A dump of only the data brings its older format into a schema that has this revision.
  if '@part' = 'log' and revision = @revision then
    is_due := exists (select from @s.parts where name = 'log' and oldest_client < 2);
  end if;
  if revision > @revision then
    raise feature_not_supported using message = format(
      'it has revision %s, and this version of shoal knows only revision @revision; '
      'use a newer version', revision);
  elsif is_due and main.proowner is not null then
    if not pg_has_role(main.proowner, 'member') then
      raise insufficient_privilege using message = format(
        'only its owner can do that; use a URL with the role %s', main.proowner::regrole);
    end if;
    -- New objects must get the same owner, even if an administrator runs the upgrade.
    perform set_config('role', pg_get_userbyid(main.proowner), true);
    -- The default right of PUBLIC comes first in a list.  A later entry is a deliberate grant,
    -- which the script must not revoke.
    select array_agg(oid), array_agg(oid) filter (where proacl::text like '%,=X%')
      into old_routines, public_routines from pg_proc where pronamespace = namespace;

    script := $script$
@body
$script$;
    set local search_path = @s, pg_temp;
    execute script;
    set local search_path = pg_catalog, pg_temp;

    -- The roles that can call the main routine also get the new routines.  Readers need the new
    -- read-only routines, even if the owner's default privileges exclude PUBLIC.  The schema may
    -- also have routines of an application, which the script does not name.  Default privileges
    -- must not give any other role a new routine that has the owner's rights.
    for command in
      with own as (
        select *, oid <> all (old_routines) as is_new from pg_proc
        where pronamespace = namespace and proowner = main.proowner
          and strpos(script, proname || '(') > 0)
      select format('grant execute on routine %s to %s', oid::regprocedure, grantee::regrole)
        from own, aclexplode(main.proacl) where is_new and grantee not in (0, main.proowner)
      union all
      select format('grant execute on routine %s to public', oid::regprocedure) from own
        where oid = any (public_routines) or (is_new and provolatile <> 'v' and not prosecdef)
      union all
      select format('revoke all on routine %s from %s', oid::regprocedure, grantee::regrole)
        from own, aclexplode(own.proacl)
        where is_new and prosecdef and grantee not in (0, main.proowner)
          and grantee not in (select grantee from aclexplode(main.proacl))
    loop
      execute command;
    end loop;
  end if;
  perform set_config('role', settings[1], true), set_config('search_path', settings[2], true),
          set_config('lock_timeout', settings[3], true);
end $upgrade$;
