# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Part of ./dev: runs lanes, and reports their verdicts, skips and times.

# lanes.sh has a function for each.
declare -rA LANES=(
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

# For each lane of inputs.toml, the digest of its inputs when it last passed. These are committed,
# because CI has nothing but a clean clone.
readonly PASSED=tests/lanes/passed

digest_of() { # LANE: prints nothing if the lane always runs, or if its inputs cannot be read
  python3 -B tests/lanes/inputs.py "$1" 2>/dev/null || true
}

has_passed_with() { # LANE DIGEST
  [ -n "$2" ] && [ -f "$PASSED/$1" ] && [ "$(<"$PASSED/$1")" = "$2" ]
}

record_pass() { # LANE DIGEST: unless the inputs have changed since, or a variable has left tests out
  if [ -z "$2" ] || has_passed_with "$@" || [ "$(digest_of "$1")" != "$2" ]; then return 0; fi
  ! compgen -e | grep -E '^(PYTEST_|GTEST_|GOLDEN_|FIRN_(SAMPLE|SEED|SIMULATION))' >/dev/null || return 0
  mkdir -p "$PASSED"
  echo "$2" >"$PASSED/$1"
  echo "dev: commit $PASSED/$1, and CI will not repeat the lane $1 until its inputs change"
}

forget_pass() { # LANE DIGEST: after a failure with the inputs that have passed before
  has_passed_with "$@" || return 0
  rm "$PASSED/$1"
  echo "dev: deleted $PASSED/$1, because the lane failed with the same inputs: commit the deletion"
}

run_lanes() { # check|soak [LANE...]: a lane that is named always runs
  local kind=$1 all lanes=("${@:2}") lane status start digest
  local times=() logs=() failed=() incomplete=() left_out=() unchanged=()
  local -A passed=()
  read -ra all <<<"${LANES[$kind]}"
  [ "${#lanes[@]}" -gt 0 ] || lanes=("${all[@]}")
  for lane in "${lanes[@]}"; do
    [[ " ${all[*]} " == *" $lane "* ]] || fail "unknown lane '$lane': use ${all[*]}"
  done
  for lane in "${lanes[@]}"; do
    say "$kind: $lane"
    digest=$(digest_of "$lane")
    if [ $# -eq 1 ] && has_passed_with "$lane" "$digest"; then
      echo "NOT RUN: $PASSED/$lane says that it has passed with these inputs. To run it: .ci/run $lane"
      unchanged+=("$lane")
      continue
    fi
    start=$SECONDS
    start_lane "$lane"
    logs+=("$LANE_LOG")
    set +e # A failure ends its lane, not the others.
    (set -e; provide_lane_programs; "lane_$lane")
    status=$?
    set -e
    if [ "$status" -ne 0 ]; then
      failed+=("$lane")
      forget_pass "$lane" "$digest" # At once, because the rest of a failed run is often interrupted.
    fi
    if ! list_skips "$LANE_LOG" >/dev/null; then incomplete+=("$lane")
    elif [ "$status" -eq 0 ]; then passed[$lane]=$digest; fi
    times+=("$lane" $((SECONDS - start)))
  done
  # Only now, because a modified checkout changes the program's version, which the next lane would build.
  for lane in "${!passed[@]}"; do record_pass "$lane" "${passed[$lane]}"; done
  print_times "$kind" "${times[@]}"
  say "skipped"
  list_skips "${logs[@]}" || printf 'dev: lanes that did not run in full: %s\n' "${incomplete[*]}" >&2
  [ "${#failed[@]}" -eq 0 ] || fail "failed lanes: ${failed[*]}"
  [ "${#incomplete[@]}" -eq 0 ] || exit 1
  for lane in "${all[@]}"; do
    [[ " ${lanes[*]} " == *" $lane "* ]] || left_out+=("$lane")
  done
  if [ "${#unchanged[@]}" -gt 0 ]; then
    say "the lanes that ran passed; not run, because their inputs are unchanged: ${unchanged[*]}"
  elif [ "${#left_out[@]}" -eq 0 ]; then say "all lanes passed"
  else say "passed: ${lanes[*]}; not run: ${left_out[*]}"; fi
}
