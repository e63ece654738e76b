"""Compares vigil's calendar schedules with `systemd-analyze calendar`.

usage: calendar-compare.py NEXT_STARTS random SEED COUNT
       calendar-compare.py NEXT_STARTS listed <EXPRESSIONS

NEXT_STARTS is the program built from tests/programs/next_starts.c.  Prints each difference and a line
of totals, and exits with status 1 if a difference is not among those in vigil-crontab(1).
"""

import collections
import datetime
import os
import random
import re
import subprocess
import sys
import zoneinfo

STARTS = 6
LENGTH_MAX = 100
ZONES = ["UTC", "Europe/Berlin", "America/New_York", "America/Santiago", "Australia/Lord_Howe",
         "Asia/Kathmandu", "Pacific/Auckland", "Antarctica/Troll"]
WEEKDAYS = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"]
SHORTHANDS = ["minutely", "hourly", "daily", "weekly", "monthly", "quarterly", "semiannually",
              "yearly", "annually"]
UTC = datetime.timezone.utc


def run(command, zone):
    return subprocess.run(command, env={**os.environ, "TZ": zone, "LC_ALL": "C"}, text=True,
                          capture_output=True, timeout=60, check=False)


def vigil_starts(expression, zone, base):
    """Returns the next starts as Unix times, or None if the expression is invalid."""
    result = run([sys.argv[1], expression, str(base), str(STARTS)], zone)
    if result.returncode == 1 and not result.stderr:
        return [] if "would never run" in result.stdout else None
    result.check_returncode()
    return [int(line) for line in result.stdout.split()]


def systemd_starts(expression, zone, base):
    result = run(["systemd-analyze", "calendar", f"--iterations={STARTS}", f"--base-time=@{base}",
                  "--", expression], zone)
    if "Failed to parse calendar" in result.stderr:
        return None
    label = r"\(in UTC\)" if "(in UTC)" in result.stdout else r"(?:Next elapse|Iter\S* #\d+)"
    return [int(datetime.datetime.fromisoformat(text).replace(tzinfo=UTC).timestamp())
            for text in re.findall(label + r": \w+ (\S+ \S+) UTC", result.stdout)]


def random_field(rand, low, high, stars, from_end=False):
    if rand.random() < stars:
        return "*"
    items = []
    for _ in range(rand.choice([1, 1, 1, 2, 3])):
        first, last = sorted(rand.sample(range(low, high + 1), 2))
        step = rand.randint(1, last - first)
        form = rand.randrange(6)
        if form < 3:
            items.append(f"{rand.choice([first, last]):0{rand.randint(1, 2)}}")
        elif form == 3:
            items.append(f"{first}..{last}")
        elif form == 4:
            items.append(f"{first}..{last}/{step}")
        else:
            items.append(f"{last if from_end else first}/{step}")
    return ",".join(items)


def random_weekdays(rand):
    def name(day):
        return rand.choice([str, str.lower, str.upper])(WEEKDAYS[day][:rand.choice([3, 3, 9])])

    ranges = [sorted(rand.choices(range(7), k=2)) for _ in range(rand.randint(1, 3))]
    return ",".join(name(a) + rand.choice(["", ".." + name(b)]) for a, b in ranges)


def random_expression(rand):
    if rand.random() < 0.08:
        return rand.choice(SHORTHANDS)
    parts = [random_weekdays(rand), " "] if rand.random() < 0.3 else []
    has_date = rand.random() < 0.5
    if has_date:
        from_end = rand.random() < 0.3
        if rand.random() < 0.7:
            parts += [random_field(rand, 2026, 2045, 0.6), "-"]
        parts += [random_field(rand, 1, 12, 0.5), "~" if from_end else "-",
                  random_field(rand, 1, 22 if from_end else 31, 0.2, from_end), " "]
    if not has_date or rand.random() < 0.8:
        # Daylight saving time begins and ends in the first hours of a day.
        early = str(rand.randrange(4))
        hour = early if rand.random() < 0.3 else random_field(rand, 0, 23, 0.4)
        parts += [hour, ":", random_field(rand, 0, 59, 0.1)]
        if rand.random() < 0.3:
            parts += [":", random_field(rand, 0, 59, 0.1)]
    return "".join(parts).strip()


def utc_offset(zone, time):
    return datetime.datetime.fromtimestamp(time, zoneinfo.ZoneInfo(zone)).utcoffset()


def random_base(rand, zone):
    """Returns a time that is often shortly before a clock change or the end of a month."""
    time = rand.randrange(1798761600, 2240611200, 1800)
    kind = rand.randrange(4)
    if kind == 0:
        date = datetime.datetime.fromtimestamp(time, zoneinfo.ZoneInfo(zone))
        time = int(date.replace(day=1, hour=0, minute=0).timestamp())
    elif kind > 1:
        for step in (7 * 86400, 1800):
            for _ in range(400):
                if utc_offset(zone, time) != utc_offset(zone, time + step):
                    break
                time += step
    return time + 3600 - rand.randrange(rand.choice([7200, 7200, 2 * 86400]))


def damage(rand, expression):
    at = rand.randrange(len(expression))
    return expression[:at] + rand.choice(["", *"0369*,/-~:"]) + expression[at + rand.randrange(2):]


def local_times(starts, expression, zone):
    named = expression.split(" ")[-1]
    info = zoneinfo.ZoneInfo(named if named in ZONES else zone)
    return [datetime.datetime.fromtimestamp(time, info).replace(tzinfo=None) for time in starts]


def bound_field(field, high):
    """Gives each open repetition an end.  `high` is None for days from the end of the month."""
    def bound(match):
        first, step = int(match[1]), int(match[2])
        if high is None:
            return f"{(first - 1) % step + 1}..{first}/{step}"
        return f"{first}..{high}/{step}"

    return re.sub(r"(?<![\d.])(\d+)/(\d+)", bound, field)


def bound_word(word):
    if word[0].isalpha():
        return word
    parts = re.split("([-~:])", word)
    fields = parts[::2]
    highs = ([23, 59, 59] if ":" in word
             else [2199, 12, None if "~" in word else 31][-len(fields):])
    parts[::2] = map(bound_field, fields, highs)
    return "".join(parts)


def classify(expression, zone, base, is_damaged):
    ours = vigil_starts(expression, zone, base)
    theirs = systemd_starts(expression, zone, base)
    if ours is None and len(expression) > LENGTH_MAX:
        return "too long for vigil"
    if ours is None and theirs is None and is_damaged:
        return "rejected by both"
    if ours is not None and theirs is None and is_damaged:
        return "only vigil accepts"
    if ours is not None and theirs is not None:
        if ours == theirs:
            return "equal"
        times = local_times(ours, expression, zone)
        if times == local_times(theirs, expression, zone):
            return "systemd chooses the other pass of a repeated hour"
        bounded = systemd_starts(" ".join(map(bound_word, expression.split())), zone, base)
        if bounded and times == local_times(bounded, expression, zone):
            return "systemd is right only if each repetition has an end"
    print(f"TZ={zone} base=@{base} '{expression}'\n  vigil   {ours}\n  systemd {theirs}")
    return "unexplained"


def random_cases(rand, count):
    for _ in range(count):
        expression = random_expression(rand)
        local = zone = rand.choice(ZONES)
        is_damaged = rand.random() < 0.15
        if is_damaged:
            expression = damage(rand, expression)
        elif rand.random() < 0.3:
            local = rand.choice(ZONES)
            expression += " " + zone
        yield expression, local, random_base(rand, zone), is_damaged


def listed_cases():
    rand = random.Random(1)
    for expression in sys.stdin.read().splitlines():
        for zone in ZONES[:4]:
            yield expression, zone, random_base(rand, zone), False


def main():
    cases = (listed_cases() if sys.argv[2] == "listed"
             else random_cases(random.Random(int(sys.argv[3])), int(sys.argv[4])))
    totals = collections.Counter(classify(*case) for case in cases)
    print("; ".join(f"{name}: {count}" for name, count in totals.most_common()))
    return 1 if totals["unexplained"] or not totals["equal"] else 0


if __name__ == "__main__":
    sys.exit(main())
