-- Guards a rebuild of the projection $1 by a role that may not upgrade the model's functions.
--
-- The first column describes the access that functions before revision 4 can fail to restore.  If
-- $2 is that column from before the rebuild, the second column names an object whose access has
-- grown.  The third column is the role that may upgrade.
with model as (
  select objects, to_regproc('evlog_grants') is not null as keeps_tables from evlog_projection
  where name = $1 and to_regproc('evlog_set_access') is null),
facts(object, fact) as (
  -- The bare name finds a routine whose arguments have changed.
  select unnest(array[identity, split_part(identity, '(', 1) || '(...)']),
         concat(proowner, (a.grantee, a.is_grantable), prosecdef, proconfig)
  from model, pg_proc, pg_identify_object(tableoid, oid, 0),
       aclexplode(coalesce(proacl, acldefault('f', proowner))) a
  where oid >= 16384 and type || ' ' || identity = any (objects)
  union
  select identity, concat(relowner, case when not keeps_tables then (relrowsecurity, array(
           select (polcmd, polroles, pg_get_expr(polqual, polrelid))::text from pg_policy
           where polrelid = c.oid order by 1)) end, right_of_role)
  from model, pg_class c, pg_identify_object(tableoid, oid, 0), lateral (
    select null union select (grantee, privilege_type, is_grantable)::text from aclexplode(relacl)
    where grantee <> relowner and (not keeps_tables or grantee in (
      select (aclexplode(defaclacl)).grantee from pg_default_acl
      where defaclnamespace in (0, relnamespace)))) r(right_of_role)
  where oid >= 16384 and type || ' ' || identity = any (objects)
  union
  select o, p::text from model, unnest(objects) o left join pg_policies p
    on starts_with(o, format('create policy %I on %I.%I ', policyname, schemaname, tablename))
  where o like 'create policy %'),
access as (select object, jsonb_agg(fact) as facts from facts group by object)
select jsonb_object_agg(object, facts), min(object) filter (where not $2::jsonb -> object @> facts),
       (select pg_get_userbyid(proowner) from pg_proc where oid = to_regproc('evlog_apply'))
from access
