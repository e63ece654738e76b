-- Gives a part its initial rows if it has only its tables, as after a dump without data or after
-- TRUNCATE.  A complete part is not changed, and its users never wait for this transaction.
set transaction isolation level read committed;
select pg_advisory_xact_lock(hashtext('shoal schema'), hashtext('@s'));

do $init$
declare
  t text;
  has_rows boolean;
begin
  if '@part' = 'log' then
    has_rows := exists (select from @s.store);
  elsif '@part' = 'locks' then
    -- Locks also work without this row, but `dlock import` could not raise their tokens.
    insert into @s.lock_floor select 0 where not exists (select from @s.lock_floor);
  end if;
  if has_rows is not false and exists (select from @s.parts where name = '@part') then
    return;
  end if;

  -- The format was recorded in the missing row, so the columns have to identify it.
  if @is_newer or '@checksum' is distinct from (
      select left(md5(string_agg(concat_ws(' ', relname, attname, atttypid), ','
                                 order by relname, attnum)), 8)
      from pg_class c join pg_attribute on attrelid = c.oid and attnum > 0 and not attisdropped
      where relnamespace = '@s'::regnamespace and relname = any ('{@tables}')) then
    raise feature_not_supported using message = 'its tables have an unknown format; use the '
      'version of shoal that created them, or drop the schema if you do not need it';
  end if;

  -- The SQL functions append() and submit() work without the initial rows, and their events are
  -- kept.  Only those functions use the sequence as the id of the commit.
  for t in select unnest('{@tables}'::text[]) except values ('store'), ('lock_floor'), ('marks')
  loop
    execute format('select exists (select from @s.%I %s)', t,
                   case t when 'log' then 'where commit_id <> seq' end) into has_rows;
    if has_rows then
      raise feature_not_supported using message = format('the store is incomplete, but its table '
        '%L has rows; restore a complete dump, or empty all tables of the schema', t);
    end if;
  end loop;

  insert into @s.parts values ('@part', @format, @format) on conflict do nothing;
  if '@part' = 'log' then
    -- A mark that has survived its event would announce events that do not exist.
    delete from @s.marks where seq > (select coalesce(max(seq), 0) from @s.log);
    insert into @s.store select gen_random_uuid() where not exists (select from @s.store);
  end if;
end $init$;
