# SPDX-License-Identifier: Apache-2.0
# The engine as an addon for Node.js 26 and later. `npm run build` in the parent directory builds
# it, and `npm install` provides the headers.
cmake_path(GET CMAKE_CURRENT_SOURCE_DIR PARENT_PATH package)
set(packages ${package}/node_modules)
if(NOT EXISTS ${packages})  # For a git URL, npm installs them at the root.
  set(packages ${PROJECT_SOURCE_DIR}/node_modules)
endif()
add_library(firn_node_module MODULE archive.cc bulk_load.cc changes.cc database.cc directory.cc
  dispatcher.cc keyspace.cc module.cc open.cc operation.cc options.cc scan.cc transaction.cc
  work.cc work_queue.cc)
target_include_directories(firn_node_module PRIVATE ${PROJECT_SOURCE_DIR}/src)  # For db/async.
target_include_directories(firn_node_module SYSTEM PRIVATE
  ${packages}/node-addon-api ${packages}/node-api-headers/include)
target_compile_definitions(firn_node_module PRIVATE NAPI_VERSION=8 NODE_ADDON_API_CPP_EXCEPTIONS
  # A terminating worker thread cannot receive exceptions. Without this definition, throwing one
  # aborts the whole process.
  NODE_API_SWALLOW_UNTHROWABLE_EXCEPTIONS)
target_link_libraries(firn_node_module PRIVATE firn)
firn_limit_exports(firn_node_module ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
firn_link_stores(firn_node_module)
if(FIRN_SANITIZE)
  target_compile_options(firn_node_module PRIVATE -fsanitize=address)
endif()
if(FIRN_TESTS)
  firn_cold_code(firn_node_module)
  # Tests get a copy of the package, so that their module never replaces the one that users pack.
  file(GLOB files CONFIGURE_DEPENDS RELATIVE ${package} ../*.js ../lib/*.js ../package.json ../test/*.js
    ../test/cluster/*.js)
  foreach(file IN LISTS files)
    configure_file(${package}/${file} ${FIRN_NODE_PACKAGE}/${file} COPYONLY)
  endforeach()
  file(CREATE_LINK ${packages} ${FIRN_NODE_PACKAGE}/node_modules SYMBOLIC)
  list(FILTER files INCLUDE REGEX "-test[.]js$")
  set(suite test/abstract-level-test.js)  # It takes longer than all others together.
  list(REMOVE_ITEM files ${suite})
  set(tape node node_modules/.bin/tape)
  add_test(NAME node_client COMMAND ${tape} ${files} WORKING_DIRECTORY ${FIRN_NODE_PACKAGE})
  add_test(NAME node_client.abstract_level COMMAND ${tape} ${suite} WORKING_DIRECTORY ${FIRN_NODE_PACKAGE})
  set_tests_properties(node_client PROPERTIES LABELS quick COST 5)
  set_tests_properties(node_client.abstract_level PROPERTIES LABELS full COST 5)
  set_property(TEST node_client node_client.abstract_level PROPERTY ENVIRONMENT
    ${FIRN_HOST_ENVIRONMENT} FIRN_SOURCE=${PROJECT_SOURCE_DIR})
  if(FIRN_SERVER)  # Only then is the Python package built.
    set_property(TEST node_client APPEND PROPERTY ENVIRONMENT
      FIRN_PYTHON=${FIRN_PYTHON} PYTHONPATH=${FIRN_PYTHON_PATH} PYTHONDONTWRITEBYTECODE=1)
  endif()
endif()
if(NOT FIRN_NODE_PACKAGE)
  set(FIRN_NODE_PACKAGE ${package})
endif()
string(TOLOWER "${CMAKE_SYSTEM_NAME}" system)
string(REPLACE x86_64 x64 processor "${CMAKE_SYSTEM_PROCESSOR}")
string(REPLACE aarch64 arm64 processor "${processor}")
set_target_properties(firn_node_module PROPERTIES PREFIX "" SUFFIX .node OUTPUT_NAME firn
  LIBRARY_OUTPUT_DIRECTORY ${FIRN_NODE_PACKAGE}/prebuilds/${system}-${processor})
