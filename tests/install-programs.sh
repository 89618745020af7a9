#!/usr/bin/env bash
# Installs the programs of tests/programs.txt from conda-forge, with micromamba.
#
#   tests/install-programs.sh [NAME]...   (default: those marked "default")
#
# Each gets a directory under $STOWPLAN_PROGRAMS, by default in the user's cache. Its bin directory is printed on stdout.
# Exit codes: 0 installed, 1 an installation failed, 2 unknown name, 3 micromamba is needed and missing.
set -euo pipefail

list=$(dirname "${BASH_SOURCE[0]}")/programs.txt
out=${STOWPLAN_PROGRAMS:-${XDG_CACHE_HOME:-$HOME/.cache}/stowplan/programs}

# shellcheck disable=SC2046
if [ $# -eq 0 ]; then set -- $(awk '!/^#/ && $2 == "default" {print $1}' "$list"); fi
mkdir -p "$out"
if command -v flock >/dev/null; then exec 9>"$out/.lock" && flock 9; fi

for name in "$@"; do
    read -ra packages <<<"$(awk -v name="$name" '$1 == name {$1 = $2 = ""; print}' "$list")"
    if [ ${#packages[@]} -eq 0 ]; then
        echo "install-programs.sh: unknown program '$name': see $list" >&2
        exit 2
    fi
    # The versions are part of the directory's name, so a changed pin gets a new installation.
    prefix=$out/$(IFS=_ && echo "${packages[*]//=/-}")
    for attempt in 1 2 3; do
        if [ -e "$prefix/.installed" ]; then break; fi
        if ! command -v micromamba >/dev/null; then
            echo "install-programs.sh: no 'micromamba' on PATH; install it, or put $name on PATH yourself" >&2
            exit 3
        fi
        echo "install-programs.sh: installing ${packages[*]} (attempt $attempt)" >&2
        rm -rf "$prefix"
        if micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "${packages[@]}" >&2; then
            touch "$prefix/.installed"
        fi
    done
    [ -e "$prefix/.installed" ] || exit 1
    echo "$prefix/bin"
done
