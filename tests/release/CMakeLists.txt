# SPDX-License-Identifier: Apache-2.0
# Tests what ./dev release has made (docs/internals/release.md).
set(work ${PROJECT_SOURCE_DIR}/build/dist)
set(tests ${PROJECT_SOURCE_DIR}/tests)
file(GLOB files CONFIGURE_DEPENDS *_test.py)
firn_python_test(release.files release PYTEST ${files} ENVIRONMENT FIRN_DIST=${work}
  FIRN_PROGRAM=${work}/program/bin/firn
  FIRN_RELEASE=${work}/firn-${PROJECT_VERSION}
  PYTHONPATH=${FIRN_PYTHON_PATH}:${tests}/install:${tests}/manual)
set_tests_properties(release.files PROPERTIES RESOURCE_LOCK nspawn)

# The release's program has other builds of its libraries, so it runs the suites that use them.
foreach(suite archive/server cluster/failover etcd/gateway manual/deploy smoke/cli
    smoke/import_rocksdb smoke/keys smoke/load smoke/open smoke/tls smoke/users)
  string(REPLACE / . name ${suite})
  firn_python_test(release.${name} release PYTEST ${tests}/${suite}_test.py
    ENVIRONMENT FIRN_PROGRAM=${work}/program/bin/firn FIRN_GO_FOLDER=${PROJECT_BINARY_DIR}/go
      FIRN_HISTORY_CHECK=$<TARGET_FILE:history_check>)
endforeach()
