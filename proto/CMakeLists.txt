# SPDX-License-Identifier: Apache-2.0
# The messages of the client protocols in C++: firn_messages and firn_etcd_messages. Generated code is
# compiled without our warnings, and its headers are system headers.
# Only protobuf's own package knows the Abseil libraries that it needs. Debian's protobuf has neither.
find_package(Protobuf CONFIG QUIET)
if(NOT Protobuf_FOUND)
  find_package(Protobuf MODULE REQUIRED)
  find_program(Protobuf_PROTOC_EXECUTABLE protoc REQUIRED)  # The module does not insist on it.
endif()

add_compile_options(-fmacro-prefix-map=${PROJECT_BINARY_DIR}/=)  # As for our own sources.
set(CMAKE_COMPILE_WARNING_AS_ERROR OFF)  # Generated code has the warnings of its generators.

set(PROTO_CPP ${CMAKE_CURRENT_BINARY_DIR}/cpp)
set(FIRN_PROTOS firn/v1/kv firn/v1/database firn/v1/storage firn/v1/cluster)
set(ETCD_PROTOS auth election import kv lease lock rpc wal)
list(TRANSFORM ETCD_PROTOS PREPEND etcd/)

# firn_protoc(LIST FOLDER PROTOS NAME… SUFFIXES SUFFIX… OPTIONS OPTION…): generates a file in FOLDER
# for each name and suffix, and appends those with the first suffix to LIST.
function(firn_protoc list folder)
  cmake_parse_arguments(PROTOC "" "" "PROTOS;SUFFIXES;OPTIONS" ${ARGN})
  file(MAKE_DIRECTORY ${folder})
  foreach(name IN LISTS PROTOC_PROTOS)
    list(TRANSFORM PROTOC_SUFFIXES PREPEND ${folder}/${name} OUTPUT_VARIABLE outputs)
    add_custom_command(OUTPUT ${outputs}
      COMMAND protobuf::protoc --proto_path=${CMAKE_CURRENT_SOURCE_DIR} ${PROTOC_OPTIONS} ${name}.proto
      DEPENDS ${name}.proto VERBATIM)
    list(GET outputs 0 first)
    list(APPEND ${list} ${first})
  endforeach()
  return(PROPAGATE ${list})
endfunction()

firn_protoc(PROTO_ETCD ${PROTO_CPP} PROTOS ${ETCD_PROTOS}
  SUFFIXES .pb.cc .pb.h OPTIONS --cpp_out=${PROTO_CPP})
add_library(firn_etcd_messages STATIC ${PROTO_ETCD})
target_include_directories(firn_etcd_messages SYSTEM PUBLIC ${PROTO_CPP})
target_link_libraries(firn_etcd_messages PUBLIC protobuf::libprotobuf)

firn_protoc(PROTO_MESSAGES ${PROTO_CPP}
  PROTOS ${FIRN_PROTOS} grpc/health/v1/health grpc/reflection/v1alpha/reflection
  SUFFIXES .pb.cc .pb.h OPTIONS --cpp_out=${PROTO_CPP})
add_library(firn_messages STATIC ${PROTO_MESSAGES})
target_include_directories(firn_messages SYSTEM PUBLIC ${PROTO_CPP})
target_link_libraries(firn_messages PUBLIC protobuf::libprotobuf)

firn_instrument_foreign(firn_messages firn_etcd_messages)
target_precompile_headers(firn_messages PRIVATE <google/protobuf/extension_set.h>
  <google/protobuf/generated_message_reflection.h> <google/protobuf/wire_format.h>)
target_precompile_headers(firn_etcd_messages REUSE_FROM firn_messages)
# The generated sources define conflicting file-local names.
set_target_properties(firn_messages firn_etcd_messages PROPERTIES UNITY_BUILD OFF)

if(FIRN_TESTS OR FIRN_BENCH)
  include(${PROJECT_SOURCE_DIR}/cmake/GrpcStubs.cmake)
endif()
