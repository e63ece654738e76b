-- ---- Reading.  The settings and each "seq + 0" keep the planner on the right index, even if its
-- statistics date from a time when the log was empty.

create or replace function @s.log_end(out durable bigint, out written bigint, out rules bigint,
                           out now_us bigint)
language plpgsql stable set enable_seqscan = off set jit = off as $$
begin
  durable := coalesce((select max(seq) from @s.marks), 0);
  written := coalesce((select max(seq) from @s.log), 0);
  rules := coalesce((select seq from @s.log where stream = '$retain' and seq + 0 <= durable
                     order by version desc limit 1), 0);
  now_us := date_part('epoch', clock_timestamp()) * 1e6;
end $$;

-- Returns the last deletion of a stream, if there is one, and then events after it.  The events up
-- to the sequence `hidden` are left out, except for the version `kept`.
create or replace function @s.read_stream(name text, first bigint, last bigint, at_most bigint,
  hidden bigint, kept bigint, max_rows bigint)
returns setof @s.frames language plpgsql stable
set enable_seqscan = off set enable_bitmapscan = off set jit = off
set plan_cache_mode = force_generic_plan as $$
declare
  deletion @s.frames;
begin
  select * into deletion from @s.frames where stream = name and is_deletion and seq + 0 <= at_most
    order by version desc limit 1;
  if found then
    return next deletion;
    first := greatest(first, deletion.version + 1);
  end if;
  return query select * from @s.frames
    where stream = name and version between first and last and seq + 0 <= at_most
      and (seq + 0 > hidden or version = kept)
    order by version limit max_rows;
end $$;

revoke execute on function @s.log_end, @s.read_stream from public;

-- Events as applications read them; see docs/evlog/sql.md.
create or replace view @s.events as
  select seq,
    coalesce(substring(attrs from '"recordedtime":"([-0-9T:.Z]+)"}$')::timestamptz,
             timestamptz 'epoch' + time_us * interval '1 microsecond') as at,
    stream, version, type, id, nullif(attrs, '-')::json as attrs,
    case when data <> '-' and left(data, 1) <> '=' then data::json end as data,
    case when left(data, 1) = '=' then decode(substr(data, 2), 'base64') end as bytes,
    case when is_deletion and data = '{"hard":true}' then 'hard'
         when is_deletion then 'soft' end as deletion
  from @s.log e where seq <= (select max(seq) from @s.marks)
    -- The record of a parked event quotes a command's output, which may repeat erased data.
    and not exists (
      select from @s.log d where d.is_deletion and d.data = '{"hard":true}' and d.seq <> e.seq
        and d.stream = case when e.type = 'evlog.parked' and starts_with(e.stream, '$parked-')
          then substring(e.data from '"stream":("(?:[^"\\]|\\.)*")')::json #>> '{}'
          else e.stream end);

-- ---- Compaction.  Its rules are in the tools too.  Each function takes arrays with an element for
-- each stream, and `n` is a position in these arrays.

-- Returns the streams that have hidden events, each with its oldest and first visible version.  An
-- event is hidden by a later deletion, by a version below `belows`, or by a sequence up to `olds`.
-- The version in `lasts` is always visible.
create or replace function @s.hidden_prefixes(streams text[], lasts bigint[], belows bigint[],
  olds bigint[])
returns table (n bigint, oldest bigint, visible bigint, follows_deletion boolean)
language sql stable set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
  select h.n, o.version, v.version, coalesce(d.version = v.version - 1, false)
  from unnest(streams, lasts, belows, olds) with ordinality h(stream, last, below, old, n)
  left join lateral (select version from @s.log where stream = h.stream and is_deletion
                     and version <= h.last order by version desc limit 1) d on true
  cross join lateral (select version from @s.log where stream = h.stream
    and version between least(greatest(h.below, d.version + 1), h.last) and h.last
    and (seq + 0 > h.old or version = h.last) order by version limit 1) v
  cross join lateral (select version from @s.log where stream = h.stream
                      order by version limit 1) o
  where o.version < v.version
$$;

-- Returns the events in ranges of versions, with the length of their texts.
create or replace function @s.measure_events(streams text[], firsts bigint[], lasts bigint[])
returns table (n bigint, seq bigint, version bigint, bytes int)
language sql stable set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
  select r.n, e.* from unnest(streams, firsts, lasts) with ordinality r(stream, first, last, n),
    lateral (select seq, version, octet_length(stream) + octet_length(type) + octet_length(id)
                                  + octet_length(attrs) + octet_length(data)
             from @s.log where stream = r.stream and version between r.first and r.last offset 0) e
$$;

revoke execute on function @s.hidden_prefixes, @s.measure_events from public;
