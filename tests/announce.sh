#!/usr/bin/env bash
# Runs a command that prints nothing for a while. It says what is being done, and repeats that every ten seconds.
#
#   tests/announce.sh TEXT COMMAND...
set -u

text=$1
shift
echo "$text" >&2
# The loop ends with this script, and its sleep holds no pipe of the caller open.
while sleep 10 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do echo "$text, $SECONDS s so far"; done >&2 &
trap 'kill $! 2>/dev/null' EXIT
"$@"
