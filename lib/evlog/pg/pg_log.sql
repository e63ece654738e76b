-- An event store.  docs/evlog/postgresql.md explains why a commit has two transactions.

create table @s.store (
  uuid uuid not null,
  removed bigint not null default 0  -- the number of events that compaction has ever removed
);

-- This table stays empty.  Its lock puts the writers in order.
create table @s.turn ();

-- The texts are stored as in a frame of a directory, because jsonb would change their bytes.
create table @s.log (
  seq bigint primary key,
  time_us bigint not null,
  version bigint not null,
  commit_id bigint not null,  -- chosen by the writer, to recognize a request that is sent again
  is_deletion boolean not null,
  has_previous boolean not null,  -- false for the event with which a stream began in this store
  stream text collate "C" not null,
  type text not null,
  id text collate "C" not null,
  attrs text not null,
  data text not null,
  unique (stream, version)
);
create index on @s.log (id, stream);
create index on @s.log (stream, version) where is_deletion;

-- Events are durable up to the greatest mark, and readers must stop there.
create table @s.marks (seq bigint not null);
create index on @s.marks (seq);

create table @s.cursors (
  name text collate "C" primary key,
  seq bigint not null,
  saves bigint not null,
  time_ns bigint not null,
  event_ns bigint not null,
  tries bigint not null,
  selector text not null,
  program text not null,
  model text,      -- for a projection: the location of its read model
  model_host text  -- the host of a model in SQLite or files
);

-- Snapshots are a cache, so they are neither replicated nor kept after a crash.  A row has the name
-- of the snapshot's file in a directory, its first line, and the rest.
create unlogged table @s.snapshots (
  name text collate "C" primary key check (octet_length(name) = 65),
  head text not null,
  state text not null,
  time_us bigint not null default date_part('epoch', clock_timestamp()) * 1e6
);

-- Events as the tools read them in pages.  A long event has no data here, which bounds the size of
-- a page, and is fetched by itself.
create view @s.frames as
  select seq, time_us, version, is_deletion, stream, type, id,
    case when octet_length(attrs) + octet_length(data) <= 16384 then attrs end as attrs,
    case when octet_length(attrs) + octet_length(data) <= 16384 then data end as data
  from @s.log;

-- The type of an event in the table `outbox`.  Only revision 1 adds rows to this table.
create unlogged table @s.pending (
  stream text collate "C" not null,
  type text not null,
  id text collate "C" not null,
  data text not null,
  expect bigint,
  is_job boolean not null
);

-- ---- The statements below also run in each upgrade, so they must be repeatable.
-- The same applies to the other files of the log, which pg_create.c lists.

create or replace function @s.log_revision() returns int language sql as 'select 5';
