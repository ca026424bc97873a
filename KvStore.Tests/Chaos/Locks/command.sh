#!/bin/sh
# The command that the sequence 'locks' runs under `kvctl lock`. It reports its start, and makes one fenced write for each line of its input.
# usage: command.sh FILE KVCTL KEY obeys|ignores    (the last says what it does on SIGTERM)
if [ "$4" = ignores ]; then trap '' TERM; fi

# The kernel keeps the flock on FILE until the copy that took it has ended. So no clock decides whether two copies overlap.
exec 9>> "$1"
if flock --nonblock 9; then echo "alone $PPID $KVCTL_FENCE"; else echo "overlap $PPID $KVCTL_FENCE"; fi

# This child shares the flock, so a descendant that outlives the lock also counts as a copy.
sleep infinity &
while read -r _; do
  # After an overlap, this copy takes the flock as soon as it is free.
  flock --nonblock 9
  "$2" put --if-held "$3" "$KVCTL_FENCE" < /dev/null > /dev/null
  echo "wrote $?"
done
