-- The rate limits of ratelimit(1), with the algorithm of guard/rate.h.

create table @s.rate_limits (
  name text collate "C" primary key,
  interval_ns bigint not null,
  burst int not null,
  -- When the next request would arrive at the steady rate, by the server's clock.  Reservations
  -- can move this time beyond the range of bigint.
  next_ns numeric not null,
  taken bigint not null
);

-- ---- The statements below also run in each upgrade, so they must be repeatable.

create or replace function @s.ratelimit_revision() returns int language sql as 'select 5';

create or replace function @s.rate_now_ns() returns numeric language sql as $$
  select round(extract(epoch from clock_timestamp())::numeric * 1000000000)
$$;

-- Returns how long a request that arrives at now_ns has to wait.
create or replace function @s.rate_wait_ns(r @s.rate_limits, now_ns numeric) returns bigint
language sql as $$
  select least(greatest(r.next_ns - now_ns - r.interval_ns::numeric * (r.burst - 1), 0),
               9223372036854775807)::bigint
$$;

-- Reserves a turn, unless the limit has other rules or the wait would be longer than max_ns.
create or replace function @s.rate_reserve(limit_name text, new_interval_ns bigint, new_burst int,
  max_ns bigint, out stored_interval_ns bigint, out stored_burst int, out wait_ns bigint,
  out is_taken boolean)
language plpgsql set lock_timeout = '2s' as $$
declare
  r @s.rate_limits;
  now_ns numeric;
begin
  -- Another client may create or remove the limit between these two statements.
  loop
    select * into r from @s.rate_limits where name = limit_name for update;
    exit when found;
    insert into @s.rate_limits values (limit_name, new_interval_ns, new_burst, 0, 0)
      on conflict do nothing;
  end loop;
  -- The clock is read after the wait for the lock, so that turns keep their distance.
  now_ns := @s.rate_now_ns();
  stored_interval_ns := r.interval_ns;
  stored_burst := r.burst;
  wait_ns := @s.rate_wait_ns(r, now_ns);
  is_taken := r.interval_ns = new_interval_ns and r.burst = new_burst and wait_ns <= max_ns;
  if is_taken then
    update @s.rate_limits set next_ns = greatest(next_ns, now_ns) + interval_ns, taken = taken + 1
      where name = limit_name;
  end if;
end $$;

revoke execute on function @s.rate_now_ns, @s.rate_wait_ns, @s.rate_reserve from public;
