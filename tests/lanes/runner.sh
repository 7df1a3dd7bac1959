# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Part of ./dev: runs lanes, and reports their verdicts, skips and times.

# lanes.sh has a function for each.
declare -A LANES=(
  [check]='lint full seeds bench go install processes quick_asan quick_tsan'
  [soak]='asan gcc sanitizers tsan threads defects fuzz timed endurance outside packages release systems portability portable arm64 musl macos coverage'
)

# For all of .ci/run: seven times the first ./dev run on our slowest machine.
readonly BUDGET_MINUTES=56

# Each lane collects what its tests print, and what this script skips, in the file $LANE_LOG.
start_lane() { # name
  mkdir -p build/lanes
  LANE_LOG=build/lanes/$1.log
  : >"$LANE_LOG"
  rm -f "build/lanes/$1"/Testing/Temporary/LastTest.log*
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
  quote_failures "$preset" "$log"
  return 1
}

quote_failures() { # NAME LOG
  local said
  said=$(grep -a -A 6 -E '^E  |^not ok |: Failure$|: FAIL|Sanitizer: ' "$2" | tail -n 60) || return 0
  say "what the failed tests of $1 said, in short"
  printf '%s\n' "$said"
}

print_times() { # check|soak [LANE SECONDS]...
  local total=$((SECONDS + ${TEST_SECONDS:-0}))
  say "times"
  printf '%-12s%6d s\n' ${TEST_SECONDS:+test "$TEST_SECONDS"} "${@:2}" total "$total"
  [ "$1" = check ] && [ "$total" -gt $((BUDGET_MINUTES * 60)) ] || return 0
  printf 'dev: warning: the release check is over its budget of %d minutes: %s\n' "$BUDGET_MINUTES" \
    "move slow tests that rarely find bugs to the soak" >&2
}

provide_lane_tools() { require_programs python3; provide_program git git; }
lane_tool() { python3 -BS "tests/lanes/$1.py" "${@:2}"; } # NAME ARGUMENT...

# The line that CTest, the search for planted defects or a fuzz target leaves in a log when it fails.
readonly FAILED_TEST='^Test Failed[.]$|^[a-z0-9_/]+: FAILED: |^dev: .* found something'

# What run_lane has to report, in the order of the runs.
RAN=() TIMES=() LOGS=() FAILED=() INCOMPLETE=()

run_lane() { # LANE [SECONDS]: ends it after that time
  local lane=$1 seconds=${2:-} start=$SECONDS mark=build/lanes/$1.stopped outcome=passed status digest
  digest=$(lane_tool inputs "$lane")
  start_lane "$lane"
  rm -f "$mark"
  set +e # A failure ends its lane, not the others.
  # Bash would go on after Ctrl-C if the lane's program handles it and exits.
  trap 'trap - INT; kill -INT "$BASHPID"' INT
  (
    set -e
    local self=$BASHPID
    [ -z "$seconds" ] || lane_tool deadline "$seconds" "$self" "$mark" &
    provide_lane_programs
    "lane_$lane"
  )
  status=$?
  trap - INT
  set -e
  [ "$status" -eq 0 ] || outcome=failed
  if [ -e "$mark" ]; then
    say "stopped the lane $lane, because the time is up"
    # It counts as failed only if one of its tests had failed by then.
    grep -qsE "$FAILED_TEST" "$LANE_LOG" "build/lanes/$lane"/Testing/Temporary/LastTest.log* || outcome=stopped
  fi
  [ "$outcome" != failed ] || FAILED+=("$lane")
  if ! list_skips "$LANE_LOG" >/dev/null; then
    INCOMPLETE+=("$lane")
    [ "$outcome" != passed ] || outcome=incomplete
  fi
  RAN+=("$lane")
  LOGS+=("$LANE_LOG")
  TIMES+=("$lane" $((SECONDS - start)))
  lane_tool records note "$lane" "$outcome" "$digest" $((SECONDS - start)) "${SOAK_MINUTES:-0}"
}

report_lanes() { # check|soak
  local all
  read -ra all <<<"${LANES[$1]}"
  lane_tool records publish "${all[@]}"
  print_times "$1" "${TIMES[@]}"
  say "skipped"
  list_skips /dev/null "${LOGS[@]}" || printf 'dev: lanes that did not run in full: %s\n' "${INCOMPLETE[*]}" >&2
}

fail_unless_lanes_passed() {
  local lane
  # Once more, because the end of a long log may be all that CI shows.
  for lane in "${FAILED[@]}"; do quote_failures "$lane" "build/lanes/$lane.log"; done
  [ "${#FAILED[@]}" -eq 0 ] || fail "failed lanes: ${FAILED[*]}"
  [ "${#INCOMPLETE[@]}" -eq 0 ] || exit 1
}

lanes_not_run() { # check|soak
  local lane
  for lane in ${LANES[$1]}; do
    [[ " ${RAN[*]} " == *" $lane "* ]] || printf '%s\n' "$lane"
  done
}

run_named_lanes() { # check|soak LANE...: whatever has passed before
  local kind=$1 lane left_out
  for lane in "${@:2}"; do
    [[ " ${LANES[$kind]} " == *" $lane "* ]] || fail "unknown lane '$lane': use ${LANES[$kind]}"
  done
  for lane in "${@:2}"; do
    say "$kind: $lane"
    run_lane "$lane"
  done
  report_lanes "$kind"
  fail_unless_lanes_passed
  mapfile -t left_out < <(lanes_not_run "$kind")
  if [ "${#left_out[@]}" -eq 0 ]; then say "all lanes passed"
  else say "passed: ${RAN[*]}; not run: ${left_out[*]}"; fi
}

run_release_check() { # It trusts only the committed records, so it runs what CI will run.
  local lane unchanged
  for lane in ${LANES[check]}; do
    say "check: $lane"
    if lane_tool records proves "$lane"; then
      echo "NOT RUN: tests/lanes/passed/$lane says that it has passed with these inputs. To run it: .ci/run $lane"
    else
      run_lane "$lane"
    fi
  done
  report_lanes check
  fail_unless_lanes_passed
  mapfile -t unchanged < <(lanes_not_run check)
  if [ "${#unchanged[@]}" -eq 0 ]; then say "all lanes passed"
  else say "the lanes that ran passed; not run, because their inputs are unchanged: ${unchanged[*]}"; fi
}

list_soak() { # prints the lanes that are left, and keeps them in SOAK_LEFT
  local lanes
  read -ra lanes <<<"${LANES[soak]}"
  SOAK_LEFT=$(lane_tool soak_plan "$SOAK_MINUTES" "${lanes[@]}")
  [ -z "$SOAK_LEFT" ] || { say "left, the stalest first"; echo "$SOAK_LEFT"; }
}

run_soak() { # SECONDS: the lanes that are due and fit into that time
  local end=$((SECONDS + $1)) lanes lane too_long
  while
    mapfile -t lanes < <(lanes_not_run soak)
    lane=$(lane_tool soak_plan --next-within=$((end - SECONDS)) "$SOAK_MINUTES" "${lanes[@]}") ||
      fail "cannot choose the next lane"
    [ -n "$lane" ]
  do
    say "soak: $lane"
    run_lane "$lane" $((end - SECONDS))
  done
  report_lanes soak
  read -ra lanes <<<"${LANES[soak]}"
  list_soak
  fail_unless_lanes_passed
  # On a schedule, such a lane would never run, and every soak would pass.
  too_long=$(lane_tool soak_plan --longer-than="$1" "$SOAK_MINUTES" "${lanes[@]}")
  [ -z "$too_long" ] || [ "${CI:-}" != true ] ||
    fail "these lanes need more than the whole soak; split them, or give it more minutes: $too_long"
  if [ -z "$SOAK_LEFT" ]; then say "all lanes have passed with these inputs"
  else say "no lane failed in this run, but $(wc -l <<<"$SOAK_LEFT") of ${#lanes[@]} are left: run ./dev soak again, or give it more minutes"; fi
}
