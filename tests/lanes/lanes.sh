# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Part of ./dev: the lanes of the release check and of the soak (docs/internals/testing.md).

lane_lint() { cmd_lint; }

readonly ALL_SEEDS='[.]full[.][0-9]+$' # The names that cmake/Tests.cmake gives these tests.

lane_full() {
  build_targets dev all
  run_ctest dev -L '^full$' -E "$ALL_SEEDS" --timeout 900
}

lane_seeds() {
  build_targets dev all
  run_ctest dev -L '^full$' -R "$ALL_SEEDS" --timeout 900
}

lane_bench() {
  build_targets dev all
  run_ctest dev -L '^bench$' --timeout 900
}

lane_go() {
  build_targets dev all
  run_ctest dev -L '^go$' --timeout 900
}

lane_install() {
  build_targets dev all
  run_ctest dev -L '^install$' --timeout 3600
}

test_with_asan() { # LABEL
  build_targets asan "$1_tests"
  # Short allocation stacks make the tests faster. Run a test program by hand to see long ones.
  ASAN_OPTIONS=malloc_context_size=4 run_ctest asan -L "^$1\$" --timeout 900
}

lane_quick_asan() { test_with_asan checked; }

lane_quick_tsan() {
  build_targets tsan checked_tests
  run_ctest tsan -L '^checked$' --timeout 900
}

lane_asan() { test_with_asan quick; }

lane_tsan() {
  build_targets tsan concurrent_engine_tests
  run_ctest tsan -L '^concurrent_engine$' --timeout 1800
}

lane_processes() {
  cmd_setup age systemd zstd
  provide_conda_program minio minio-server
  provide_conda_program helm kubernetes-helm
  unpack_proxies
  build_targets dev all
  run_ctest dev -L '^processes$' --timeout 3600
}

lane_gcc() {
  build_targets dev all
  run_ctest dev -L '^(slow|extended)$' --timeout 1800
}

lane_sanitizers() {
  build_targets asan all
  run_ctest asan -L '^(full|bench|go|slow)$' --timeout 1800
}

lane_threads() {
  build_targets tsan concurrent_tests
  run_ctest tsan -L '^concurrent$' --timeout 1800
}

lane_defects() { python3 tests/defects/run.py | tee -a "$LANE_LOG"; }

lane_fuzz() { cmd_fuzz $((SOAK_MINUTES * 12)) 2>&1 | tee -a "$LANE_LOG"; }

lane_timed() {
  build_targets dev all
  FIRN_SOAK_MINUTES=$SOAK_MINUTES run_ctest dev -L '^timed$' --timeout $((SOAK_MINUTES * 120 + 600))
}

lane_endurance() {
  provide_conda_program minio minio-server
  unpack_proxies
  build_targets dev all
  # Verbose, to show the faults as they occur, and the report.
  FIRN_SOAK_MINUTES=$SOAK_MINUTES run_ctest dev -L '^endurance$' --verbose --timeout $((SOAK_MINUTES * 120 + 1800))
}

lane_outside() {
  # The last four build etcd's suites and earlier releases.
  cmd_setup age chromium etcd-client postgresql python3-venv systemd zstd \
    golang-go golang-etcd-server-dev libcpp-httplib-dev prometheus-cpp-dev
  require_programs javac mvn
  provide_patroni
  provide_conda_program minio minio-server
  provide_conda_program weed seaweedfs
  provide_conda_program helm kubernetes-helm
  provide_program busybox busybox-static
  unpack_proxies
  build_targets dev all
  run_ctest dev -L '^outside$' --timeout 7200
}

lane_packages() {
  build_targets dev all
  run_ctest dev -L '^packages$' --timeout 3600
}

lane_release() {
  cmd_setup debootstrap dnsmasq-base etcd-client qemu-user-static skopeo socat systemd systemd-container umoci
  provide_conda_program minio minio-server
  provide_conda_program weed seaweedfs
  ./dev release
  build_targets dev all
  run_ctest dev -L '^release$' --timeout 7200
}

lane_systems() {
  cmd_setup debootstrap systemd-container
  build_targets dev all
  run_ctest dev -L '^systems$' --timeout 7200
}

lane_portability() {
  cmd_lint all
  build_targets clang all
}

test_library() { # PRESET: the GoogleTest programs of a build without the server
  build_targets "$1" all
  run_ctest "$1" -L '^(quick|full)$' -R '^[a-z0-9_]+_test($|\.)' --timeout 7200
}

lane_portable() { test_library portable; }

lane_arm64() {
  provide_arm64
  test_library arm64
}

lane_musl() {
  provide_zig_target musl
  test_library musl
}

lane_macos() {
  provide_zig_target macos
  provide_macos_libraries
  provide_macos_python
  provide_macos_runtime
  build_targets macos all
  check_macos_syncs build/macos/libfirn{,_client,_s3}.dylib
  check_macos_module build/macos/clients/python/extension/_engine.*.so '_?Py' PyInit__engine
  check_macos_module build/macos/prebuilds/darwin-arm64/firn.node 'napi_|node_api_' \
    napi_register_module_v1 node_api_module_get_api_version_v1
}

lane_coverage() {
  provide_lane_programs
  cmd_setup gcovr
  build_targets coverage all
  find build/coverage -name '*.gcda' -delete
  # Outside programs cannot link a library that has counters.
  run_ctest coverage -L '^(quick|full|bench|go|slow|extended)$' -E '^install\.'
  # Not counted: branches that only an exception or a failing FIRN_CHECK takes, and the test seams.
  gcovr -r . build/coverage -j "$(jobs_count)" --filter src/ --filter include/ \
    --exclude '.*test.*' --exclude src/env/testing \
    --exclude-throw-branches --exclude-unreachable-branches \
    --exclude-branches-by-pattern '.*FIRN_CHECK.*' \
    --branches --txt build/coverage/files.txt --json-summary build/coverage/summary.json
  python3 tests/coverage/folders.py <build/coverage/summary.json
}
