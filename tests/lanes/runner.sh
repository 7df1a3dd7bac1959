# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Part of ./dev: runs lanes, and reports their verdicts, skips and times.

# lanes.sh has a function for each.
declare -rA LANES=(
  [check]='lint full bench go install processes'
  [soak]='asan gcc sanitizers tsan threads defects fuzz timed endurance outside packages release systems portability portable arm64 musl macos coverage'
)

# For all of .ci/run: seven times the first ./dev run on our slowest machine.
readonly BUDGET_MINUTES=56

# Each lane collects what its tests print, and what this script skips, in the file $LANE_LOG.
start_lane() { # name
  mkdir -p build/lanes
  LANE_LOG=build/lanes/$1.log
  : >"$LANE_LOG"
}

skip() { # reason: notes that the lane goes on without something
  printf '# SKIP %s\n' "$1" | tee -a "$LANE_LOG"
}

list_skips() { # of these logs; fails if one is not expected
  python3 tests/skips/skips.py "$@"
}

run_ctest() { # preset, then ctest arguments
  # CTest has one log for each folder. With a folder of its own, a lane can run beside others.
  local preset=$1 status=0 folder=${LANE_LOG%.log}
  local log=$folder/Testing/Temporary/LastTest.log
  shift
  mkdir -p "$folder"
  echo "subdirs([[$PWD/$(build_folder "$preset")]])" >"$folder/CTestTestfile.cmake"
  rm -f "$log"
  # Some tests wait for processes and disks: one more than there are processors.
  ctest --test-dir "$folder" -j "$(($(jobs_count) + 1))" --output-on-failure --no-tests=error "$@" ||
    status=1
  cat "$log" >>"$LANE_LOG" || status=1
  [ "$status" -eq 0 ] && return
  say "what the failed tests of $preset said, in short"
  grep -a -A 6 -E '^E  |^not ok |: Failure$|: FAIL|Sanitizer: ' "$log" | tail -n 60
  return 1
}

print_times() { # check|soak [LANE SECONDS]...
  local total=$((SECONDS + ${TEST_SECONDS:-0}))
  say "times"
  printf '%-12s%6d s\n' ${TEST_SECONDS:+test "$TEST_SECONDS"} "${@:2}" total "$total"
  [ "$1" = check ] && [ "$total" -gt $((BUDGET_MINUTES * 60)) ] || return 0
  printf 'dev: warning: the release check is over its budget of %d minutes: %s\n' "$BUDGET_MINUTES" \
    "move slow tests that rarely find bugs to the soak" >&2
}

run_lanes() { # check|soak [LANE...]
  local kind=$1 all lanes=("${@:2}") lane status start
  local times=() logs=() failed=() incomplete=() left_out=()
  read -ra all <<<"${LANES[$kind]}"
  [ "${#lanes[@]}" -gt 0 ] || lanes=("${all[@]}")
  for lane in "${lanes[@]}"; do
    [[ " ${all[*]} " == *" $lane "* ]] || fail "unknown lane '$lane': use ${all[*]}"
  done
  for lane in "${lanes[@]}"; do
    say "$kind: $lane"
    start=$SECONDS
    start_lane "$lane"
    logs+=("$LANE_LOG")
    set +e # A failure ends its lane, not the others.
    (set -e; provide_lane_programs; "lane_$lane")
    status=$?
    set -e
    [ "$status" -eq 0 ] || failed+=("$lane")
    list_skips "$LANE_LOG" >/dev/null || incomplete+=("$lane")
    times+=("$lane" $((SECONDS - start)))
  done
  print_times "$kind" "${times[@]}"
  say "skipped"
  list_skips "${logs[@]}" || printf 'dev: lanes that did not run in full: %s\n' "${incomplete[*]}" >&2
  [ "${#failed[@]}" -eq 0 ] || fail "failed lanes: ${failed[*]}"
  [ "${#incomplete[@]}" -eq 0 ] || exit 1
  for lane in "${all[@]}"; do
    [[ " ${lanes[*]} " == *" $lane "* ]] || left_out+=("$lane")
  done
  if [ "${#left_out[@]}" -eq 0 ]; then say "all lanes passed"
  else say "passed: ${lanes[*]}; not run: ${left_out[*]}"; fi
}
