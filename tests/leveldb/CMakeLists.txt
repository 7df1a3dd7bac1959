# SPDX-License-Identifier: Apache-2.0
# Programs of LevelDB on Firn.
set(library ${PROJECT_BINARY_DIR}/lib/libfirn-leveldb.so)
firn_python_test(leveldb.drop_in extended PYTEST drop_in_test.py ENVIRONMENT FIRN_LEVELDB=${library})
firn_python_test(leveldb.without_drop_in slow PYTEST without_drop_in_test.py
  ENVIRONMENT "FIRN_PRELOAD=${FIRN_SANITIZER_RUNTIME} ${library}")
find_library(LEVELDB_LIBRARY libleveldb.so REQUIRED)
add_executable(leveldb_misuse_test misuse_test.cc)
target_compile_options(leveldb_misuse_test PRIVATE -fno-rtti)
target_link_libraries(leveldb_misuse_test PRIVATE GTest::gtest_main ${LEVELDB_LIBRARY})
if(FIRN_SANITIZE)
  set(filter --gtest_filter=-*TwoCopies*)  # Sanitizers refuse RTLD_DEEPBIND; ./dev test runs it.
endif()
add_test(NAME leveldb.misuse COMMAND leveldb_misuse_test ${filter})
set_tests_properties(leveldb.misuse PROPERTIES LABELS quick
  ENVIRONMENT "LD_PRELOAD=${FIRN_SANITIZER_RUNTIME} ${library}")
