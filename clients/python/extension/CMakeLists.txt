# SPDX-License-Identifier: Apache-2.0
# firn._engine, the embedded engine for Python. A package build (pyproject.toml) targets the
# invoking interpreter; other builds use that of the tests.
if(SKBUILD)
  set(folder ${CMAKE_CURRENT_BINARY_DIR})
else()
  set(Python_EXECUTABLE ${FIRN_PYTHON})
  firn_find_pybind11()
  set(folder ${PROJECT_BINARY_DIR}/proto/python/firn)
  set(extras NO_EXTRAS)  # Neither link-time optimisation nor stripping.
endif()
if(NOT CMAKE_CROSSCOMPILING)  # CMake would run the host's interpreter in the target's emulator.
  set(interpreter Interpreter)
endif()
find_package(Python 3.15 REQUIRED COMPONENTS ${interpreter} Development.Module)
find_package(pybind11 3.1 CONFIG REQUIRED)
pybind11_add_module(firn_python ${extras}
  archive.cc async_database.cc async_loop.cc async_source.cc async_transactions.cc
  change_stream.cc changes.cc database.cc failure.cc following.cc module.cc open_request.cc options.cc
  reader.cc)
set_target_properties(firn_python PROPERTIES OUTPUT_NAME _engine LIBRARY_OUTPUT_DIRECTORY ${folder})
target_include_directories(firn_python PRIVATE ${PROJECT_SOURCE_DIR}/src)  # For options and db/async.
target_compile_options(firn_python PRIVATE -fvisibility=hidden)
# GCC reports this for each coroutine that has a lambda as a parameter.
target_compile_options(firn_python PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
target_link_libraries(firn_python PRIVATE firn)
firn_limit_exports(firn_python ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
firn_link_stores(firn_python)
if(FIRN_TESTS)
  firn_cold_code(firn_python)
endif()
if(FIRN_SANITIZE)
  target_compile_options(firn_python PRIVATE -fsanitize=address)
endif()

if(SKBUILD)
  # Protobuf modules for the cluster client.
  set(messages ${CMAKE_CURRENT_BINARY_DIR}/messages)
  file(MAKE_DIRECTORY ${messages})
  add_custom_target(firn_python_messages
    COMMAND ${Python_EXECUTABLE} -m grpc_tools.protoc --proto_path=${PROJECT_SOURCE_DIR}/proto
      --python_out=${messages} --pyi_out=${messages} --grpc_python_out=${messages}
      firn/v1/kv.proto firn/v1/database.proto firn/v1/storage.proto firn/v1/cluster.proto
    VERBATIM)
  install(DIRECTORY ${messages}/firn/v1 DESTINATION firn COMPONENT python)
  install(TARGETS firn_python DESTINATION firn COMPONENT python)
endif()
