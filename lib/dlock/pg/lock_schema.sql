-- The tables and procedures that keep the locks of dlock/lock.h.  All times are the server's.

-- The last fencing token of a name, its note and its run history.
create table @s.lock_names (
  name text collate "C" primary key,
  token bigint not null,
  note text,
  runs text);

-- Every new token is greater than that of this single row, which `dlock import` raises.
create table @s.lock_floor (token bigint not null);
insert into @s.lock_floor values (0);

create table @s.lock_holds (
  name text collate "C",
  owner text collate "C",
  mode "char" not null,      -- x for an exclusive lock, s for a shared lock, n for a semaphore
  token bigint not null,     -- 0 if the holder needs no token
  request bigint not null,   -- when the holder last requested the lock, by its monotonic clock
  since timestamptz not null,
  until timestamptz not null,
  holder text not null,
  primary key (name, owner));
-- The condition is always true, and reserves the index for the queries that repeat it.  Otherwise
-- the lookup of a single lock could use it, and would read all dead rows of the lock's owner.
create index on @s.lock_holds (owner) where token >= 0;

-- Waiters refresh their rows every few seconds, so the table need not survive a crash.
create unlogged table @s.lock_waits (
  name text collate "C",
  owner text collate "C",
  mode "char" not null,
  in_order boolean not null,
  since timestamptz not null,
  until timestamptz not null,
  holder text not null,
  primary key (name, owner));

-- The audit records of forced releases.
create table @s.lock_forced (
  id bigint generated always as identity primary key,
  record text not null);

-- The time of the last cleanup, in seconds.  Unlike a row, a sequence leaves no dead versions.
create sequence @s.lock_cleaned_at;

-- ---- The statements below also run in each upgrade, so they must be repeatable.

create or replace function @s.locks_revision() returns int language sql as 'select 5';

create or replace function @s.lock_clock_us() returns bigint language sql as $$
  select (extract(epoch from clock_timestamp()) * 1e6)::bigint
$$;

-- Inside a transaction, a true result also keeps the lock from passing to another owner until the
-- transaction ends.
create or replace function @s.holds_lock(lock_name text, lock_owner text) returns boolean
language plpgsql set enable_seqscan = off set jit = off as $$
begin
  perform from @s.lock_holds
    where name = lock_name and owner = lock_owner and until > clock_timestamp() for key share;
  return found;
end $$;

create or replace function @s.lock_is_held(lock_name text) returns boolean
language plpgsql set enable_seqscan = off set jit = off as $$
begin
  return exists (select from @s.lock_holds where name = lock_name and until > clock_timestamp());
end $$;

-- Begins the transaction of each procedure below, and serializes those with the same key.  The
-- advisory lock ends with the transaction, so it is safe behind a pooler.
create or replace procedure @s.lock_begin(key text, is_durable boolean) language plpgsql as $$
begin
  -- At a stricter level, the snapshot would be older than the advisory lock.
  if current_setting('transaction_isolation') <> 'read committed' then
    commit;
    set transaction isolation level read committed;
  end if;
  if not is_durable then
    set local synchronous_commit = off;
  elsif current_setting('synchronous_commit') in ('off', 'local', 'remote_write') then
    set local synchronous_commit = on;
  end if;
  -- The tables are tiny when plans are cached, but an old snapshot lets dead rows accumulate.
  set local enable_seqscan = off;
  set local jit = off;
  set local lock_timeout = '5s';
  perform pg_advisory_xact_lock(hashtextextended('@s' || key, 0));
end $$;

-- Deletes expired rows.  A name without a note or history is forgotten after a day, when the
-- clock alone guarantees a greater token.
create or replace function @s.lock_clean_up() returns void language plpgsql as $$
declare
  now_us bigint := @s.lock_clock_us();
begin
  perform setval('@s.lock_cleaned_at', now_us / 1000000);
  delete from @s.lock_holds where ctid = any (array(
    select ctid from @s.lock_holds where until <= clock_timestamp() for update skip locked));
  delete from @s.lock_waits where ctid = any (array(
    select ctid from @s.lock_waits where until <= clock_timestamp() for update skip locked));
  delete from @s.lock_names where ctid = any (array(
    select ctid from @s.lock_names
    where token < now_us - 86400000000 and note is null and runs is null
    limit 10000 for update skip locked));
end $$;

-- Returns true if `dlock watch` may be listening, for which the topic is the lock's name.  Claims
-- without a token are too frequent to be announced to every listener of the schema.
create or replace function @s.lock_is_watched(lock_name text, has_token boolean) returns boolean
language plpgsql as $$
begin
  return has_token and lock_name not like ',%' and @s.has_listeners();
end $$;

-- Notifies the watchers, and the first waiters of each kind, for which the topic is OWNER,NAME.
-- Waking all waiters would make a queue cost quadratic time.  The second waiter is included in
-- case the first is suspended.
create or replace function @s.lock_announce(lock_name text, has_token boolean) returns void
language plpgsql as $$
begin
  perform pg_notify(btrim('@s', '"'), owner || ',' || lock_name)
    from (select owner, row_number() over (partition by mode, in_order order by since, owner)
          from @s.lock_waits where name = lock_name and until > clock_timestamp()) as queue
    where row_number <= 2;
  if @s.lock_is_watched(lock_name, has_token) then
    perform pg_notify(btrim('@s', '"'), lock_name);
  end if;
end $$;

-- Returns the number of waiters that must get the lock before this owner.
create or replace function @s.lock_count_ahead(lock_name text, lock_owner text) returns int
language plpgsql as $$
declare
  arrival timestamptz :=
    (select since from @s.lock_waits where name = lock_name and owner = lock_owner);
begin
  return (select count(*) from @s.lock_waits
          where name = lock_name and in_order and until > clock_timestamp()
            and (since, owner) < (coalesce(arrival, 'infinity'), lock_owner));
end $$;

-- Returns the milliseconds until the current holders admit another holder, or null if they do so
-- now.  The caller has deleted the expired rows, which waits for renewals that are in progress.
create or replace function @s.lock_blocked_ms(lock_name text, lock_owner text, lock_mode "char",
  seats int) returns bigint language plpgsql as $$
begin
  return (
    select ceil(1000 * extract(epoch from greatest(
      max(until) filter (where mode = 'x' or mode <> lock_mode),
      case when lock_mode = 'n' and count(*) >= seats then min(until) end) - clock_timestamp()))
    from @s.lock_holds where name = lock_name and owner <> lock_owner);
end $$;

-- Tries to acquire a lock.  On success, `granted` is the token, or 0 without has_token.  A repeated
-- request returns the same token, and writes again so that its commit is flushed again.
-- After the commit, the client notifies the watchers and next_owner, a waiter that may get in too.
create or replace procedure @s.lock_acquire(
  lock_name text, lock_owner text, lock_request bigint, lock_mode "char", seats int,
  is_in_order boolean, has_token boolean, ttl_ms bigint, description text,
  inout granted bigint default null, inout blocked_ms bigint default null,
  inout ahead int default 0, inout is_watched boolean default false,
  inout next_owner text default null)
language plpgsql as $$
begin
  call @s.lock_begin(lock_name, has_token);
  -- lock_renew_all() must either see this grant, or have begun before its lease.
  perform pg_advisory_xact_lock(hashtextextended('@s owner,' || lock_owner, 0));
  delete from @s.lock_holds where name = lock_name and until <= clock_timestamp();
  update @s.lock_holds
    set until = greatest(until, clock_timestamp() + ttl_ms * interval '1 ms'),
        request = greatest(request, lock_request)
    where name = lock_name and owner = lock_owner and mode = lock_mode and (token > 0) = has_token
    returning token into granted;
  if found then
    return;
  end if;

  blocked_ms := @s.lock_blocked_ms(lock_name, lock_owner, lock_mode, seats);
  if is_in_order then
    ahead := @s.lock_count_ahead(lock_name, lock_owner);
  end if;
  if blocked_ms is not null or ahead > 0 then
    return;
  end if;

  granted := 0;
  if has_token then
    insert into @s.lock_names as n
      values (lock_name, greatest(@s.lock_clock_us(), (select token + 1 from @s.lock_floor)))
      on conflict (name) do update set token = greatest(n.token + 1, excluded.token)
      returning token into granted;
  end if;
  insert into @s.lock_holds
    values (lock_name, lock_owner, lock_mode, granted, lock_request, clock_timestamp(),
            clock_timestamp() + ttl_ms * interval '1 ms', description)
    on conflict (name, owner) do update
    set (mode, token, request, since, until, holder) = (excluded.mode, excluded.token,
      excluded.request, excluded.since, excluded.until, excluded.holder);
  delete from @s.lock_waits where name = lock_name and owner = lock_owner;
  is_watched := @s.lock_is_watched(lock_name, has_token);
  if lock_mode <> 'x' then
    select owner into next_owner from @s.lock_waits
      where name = lock_name and mode = lock_mode and until > clock_timestamp()
      order by since, owner limit 1;
  end if;
  if abs(@s.lock_clock_us() / 1000000 - (select last_value from @s.lock_cleaned_at)) >= 60 then
    perform @s.lock_clean_up();
  end if;
end $$;

-- A renewal is durable, because the holder relies on the new end of its lease.
create or replace procedure @s.lock_renew(lock_name text, lock_owner text, ttl_ms bigint,
  inout is_held boolean default null) language plpgsql as $$
begin
  call @s.lock_begin(' owner,' || lock_owner, true);
  update @s.lock_holds set until = clock_timestamp() + ttl_ms * interval '1 ms'
    where name = lock_name and owner = lock_owner and until > clock_timestamp();
  is_held := found;
end $$;

-- Renews all leases of an owner.  is_held is false if any of them has expired.
create or replace procedure @s.lock_renew_all(lock_owner text, ttl_ms bigint,
  inout is_held boolean default null) language plpgsql as $$
begin
  call @s.lock_begin(' owner,' || lock_owner, true);
  update @s.lock_holds set until = clock_timestamp() + ttl_ms * interval '1 ms'
    where owner = lock_owner and token >= 0 and until > clock_timestamp();
  is_held := not exists (
    select from @s.lock_holds
    where owner = lock_owner and token >= 0 and until <= clock_timestamp());
end $$;

-- A release need not be durable: if a crash undoes it, the lease expires.  The exception is an
-- internal lock, whose keeper would go on renewing it.  A release that was delayed in the network
-- must not end a grant that its owner has requested since.
create or replace procedure @s.lock_release(lock_name text, lock_owner text, lock_request bigint,
  inout was_held boolean default null) language plpgsql as $$
declare
  has_token boolean;
begin
  call @s.lock_begin(lock_name, lock_name like ',%');
  delete from @s.lock_holds
    where name = lock_name and owner = lock_owner and request <= lock_request
    returning until > clock_timestamp(), token > 0 into was_held, has_token;
  if not found then
    delete from @s.lock_holds
      where name = lock_name and owner = lock_owner || ',' || token and request <= lock_request
      returning false, token > 0 into was_held, has_token;
  end if;
  if found then
    perform @s.lock_announce(lock_name, has_token);
  end if;
end $$;

create or replace procedure @s.lock_release_all(lock_owner text) language plpgsql as $$
declare
  hold record;
begin
  call @s.lock_begin(' owner,' || lock_owner, false);
  for hold in
    delete from @s.lock_holds where owner = lock_owner and token >= 0 returning name, token
  loop
    perform @s.lock_announce(hold.name, hold.token > 0);
  end loop;
end $$;

-- Adds a waiter, or extends its row.
create or replace procedure @s.lock_enqueue(lock_name text, lock_owner text, lock_mode "char",
  is_in_order boolean, ttl_ms bigint, description text) language plpgsql as $$
begin
  call @s.lock_begin(lock_name, false);
  insert into @s.lock_waits
    values (lock_name, lock_owner, lock_mode, is_in_order, clock_timestamp(),
            clock_timestamp() + ttl_ms * interval '1 ms', description)
    on conflict (name, owner) do update set until = excluded.until;
end $$;

create or replace procedure @s.lock_dequeue(lock_name text, lock_owner text) language plpgsql as $$
begin
  call @s.lock_begin(lock_name, false);
  delete from @s.lock_waits where name = lock_name and owner = lock_owner;
  perform @s.lock_announce(lock_name, false);
end $$;

-- Replaces the note or the run history, whichever is not null.  Only a note must be durable.
create or replace procedure @s.lock_write(lock_name text, lock_owner text, new_note text,
  new_runs text, inout is_held boolean default null) language plpgsql as $$
begin
  call @s.lock_begin(lock_name, new_note is not null);
  is_held := @s.holds_lock(lock_name, lock_owner);
  if is_held then
    insert into @s.lock_names as n values (lock_name, 0, new_note, new_runs)
      on conflict (name) do update
      set note = coalesce(new_note, n.note), runs = coalesce(new_runs, n.runs);
  end if;
end $$;

create or replace procedure @s.lock_remove(lock_name text, lock_owner text,
  inout is_held boolean default null) language plpgsql as $$
begin
  call @s.lock_begin(lock_name, true);
  is_held := @s.holds_lock(lock_name, lock_owner);
  delete from @s.lock_names where name = lock_name and is_held;
end $$;

-- Changing the owner to OWNER,TOKEN makes its renewals fail, while its lease still blocks others.
create or replace procedure @s.lock_force_release(lock_name text, audit_record text,
  records_max int, inout was_held boolean default null) language plpgsql as $$
begin
  call @s.lock_begin(lock_name, true);
  update @s.lock_holds set owner = split_part(owner, ',', 1) || ',' || token
    where name = lock_name and until > clock_timestamp();
  was_held := found;
  if was_held then
    insert into @s.lock_forced (record) values (audit_record);
    delete from @s.lock_forced
      where id <= (select id from @s.lock_forced order by id desc offset records_max limit 1);
  end if;
end $$;

create or replace procedure @s.lock_raise_floor(least_token bigint) language plpgsql as $$
begin
  call @s.lock_begin(',floor', true);
  update @s.lock_floor set token = greatest(token, least_token);
end $$;

revoke execute on routine @s.lock_clock_us, @s.holds_lock, @s.lock_is_held, @s.lock_begin,
  @s.lock_clean_up, @s.lock_is_watched, @s.lock_announce, @s.lock_count_ahead, @s.lock_blocked_ms,
  @s.lock_acquire, @s.lock_renew, @s.lock_renew_all, @s.lock_release, @s.lock_release_all,
  @s.lock_enqueue, @s.lock_dequeue, @s.lock_write, @s.lock_remove, @s.lock_force_release,
  @s.lock_raise_floor from public;

-- In a publication, a table without a key can be updated only if it has a replica identity.
do $change$
begin
  if (select relreplident from pg_class where oid = '@s.lock_floor'::regclass) = 'd' then
    alter table @s.lock_floor replica identity full;
  end if;
end $change$;
