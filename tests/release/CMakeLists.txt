# SPDX-License-Identifier: Apache-2.0
# Tests what ./dev release has made (docs/internals/release.md).
set(work ${PROJECT_SOURCE_DIR}/build/dist)
set(tests ${PROJECT_SOURCE_DIR}/tests)
set(x86_64 ${work}/x86_64/installed/bin/firn)
set(aarch64 ${CMAKE_CURRENT_BINARY_DIR}/emulated/firn)
file(GENERATE OUTPUT ${aarch64} CONTENT "#!/bin/sh
exec qemu-aarch64 -cpu neoverse-n1 -L '${work}/aarch64/gcc/aarch64-conda-linux-gnu/sysroot' \\
  '${work}/aarch64/installed/bin/firn' \"$@\"
" FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
file(GLOB files CONFIGURE_DEPENDS *_test.py)
firn_python_test(release.files release PYTEST ${files} ENVIRONMENT FIRN_DIST=${work}
  FIRN_PROGRAM=${x86_64}
  FIRN_RELEASE=${work}/firn-${PROJECT_VERSION}
  PYTHONPATH=${FIRN_PYTHON_PATH}:${tests}/install:${tests}/manual)
set_tests_properties(release.files PROPERTIES RESOURCE_LOCK nspawn)

# The release's programs have other builds of their libraries, so they run the suites that use them.
function(firn_release_suites machine)
  foreach(suite IN LISTS ARGN)
    string(REPLACE / . name ${suite})
    firn_python_test(release.${machine}.${name} release PYTEST ${tests}/${suite}_test.py
      ENVIRONMENT FIRN_PROGRAM=${${machine}} FIRN_GO_FOLDER=${PROJECT_BINARY_DIR}/go
        FIRN_HISTORY_CHECK=$<TARGET_FILE:history_check>)
  endforeach()
endfunction()
firn_release_suites(x86_64 archive/server cluster/failover etcd/gateway manual/deploy smoke/cli
  smoke/import_rocksdb smoke/keys smoke/load smoke/open smoke/tls smoke/users)
firn_release_suites(aarch64 cluster/failover etcd/gateway smoke/tls smoke/users)
