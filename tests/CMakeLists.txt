# SPDX-License-Identifier: Apache-2.0
# For tests that build and run outside programs against this build's library, sanitized or not.
set(flags ${CMAKE_CXX_FLAGS})
if(FIRN_SANITIZE)
  string(APPEND flags " -fsanitize=${FIRN_SANITIZE}")
endif()
set(FIRN_CONSUMER_ENVIRONMENT FIRN_BUILD=${PROJECT_BINARY_DIR} CXX=${CMAKE_CXX_COMPILER}
  "CXXFLAGS=${flags}" FIRN_PRELOAD=${FIRN_SANITIZER_RUNTIME})

add_library(firn_golden STATIC golden/golden.cc)
target_include_directories(firn_golden PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(firn_golden PRIVATE firn_build_flags PUBLIC GTest::gtest)

add_subdirectory(compat)
add_subdirectory(engine)
if(FIRN_SERVER)
  add_subdirectory(smoke)
  add_subdirectory(access)
  add_subdirectory(cluster)
  add_subdirectory(etcd)
  add_subdirectory(interop)
  add_subdirectory(leveldb)
  add_subdirectory(manual)
  add_subdirectory(raft)
  add_subdirectory(simulation)
endif()
add_subdirectory(install)
add_subdirectory(skips)
add_subdirectory(tidy)
