#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# usage: share_objects.sh COMPILER ARGUMENT…
#
# A launcher for CMake's compiler and linker, with which the packages of a release, and the tests of
# the ways to install Firn, optimise the engine only once, although each builds in other folders. A
# step is skipped only if its input is the same: the preprocessed text for the compiler, and the
# objects for the link-time optimiser. FIRN_SHARED_OBJECTS names the folder for the latter's results.
set -eu
output_of() {
  while [ "$1" != -o ]; do shift; done
  echo "$2"
}

case " $* " in
  *" -E "*) # From ccache below. Without line markers, the text names no folder.
    exec "$@" -P ;;
  *" -c "*) # Warnings and cargo's options do not change what the optimiser gets.
    case " $* " in
      *" -MD "*) ;;
      *" -o "*) set -- "$@" -MD -MT object -MF "$(output_of "$@").d" ;; # ccache hashes that CMake passes these.
    esac
    unset LC_ALL LC_CTYPE LC_MESSAGES # ccache tells locales apart, and cargo sets its own.
    LANG=C.UTF-8 CCACHE_BASEDIR='' CCACHE_NODIRECT=1 CCACHE_PREFIX_CPP=$0 \
      CCACHE_IGNOREOPTIONS='-W* -w -m64 -march=x86-64 -fPIC -ffunction-sections -fdata-sections' exec ccache "$@" ;;
  *" -flinker-output=nolto-rel "*) ;; # cmake/optimize_whole.sh. ccache does not cache links.
  *) exec "$@" ;;
esac

previous='' inputs=''
for argument; do
  if [ "$previous" = -o ]; then output=$argument
  elif [ -f "$argument" ]; then inputs="$inputs $(sha256sum <"$argument")"
  else inputs="$inputs $argument"; fi
  previous=$argument
done
kept=$FIRN_SHARED_OBJECTS/$(echo "$inputs" | sha256sum | cut -c -32).o
if [ ! -f "$kept" ] || [ ! -f "$kept.warnings" ]; then
  mkdir -p "$FIRN_SHARED_OBJECTS"
  "$@" 2>"$kept.$$" || { cat "$kept.$$" >&2; exit 1; }
  mv "$kept.$$" "$kept.warnings"
  cp "$output" "$kept.$$"
  mv "$kept.$$" "$kept"
fi
cat "$kept.warnings" >&2 # Tests look at them, in every run.
cp "$kept" "$output"
