# SPDX-License-Identifier: Apache-2.0
# The client protocol in C++ (firn_proto, or firn_messages without gRPC) and Python
# (firn_proto_python, under build/…/proto/python). Generated code is compiled without our warnings.
# Its headers and gRPC's are system headers for their only users: server, client, cli and fuzz.
# Only protobuf's own package knows the Abseil libraries that it needs. Debian's protobuf has neither.
find_package(Protobuf CONFIG QUIET)
if(NOT Protobuf_FOUND)
  find_package(Protobuf MODULE REQUIRED)
  find_program(Protobuf_PROTOC_EXECUTABLE protoc REQUIRED)  # The module does not insist on it.
endif()
find_package(gRPC CONFIG REQUIRED)  # pkg-config takes 40 s to resolve its dependencies.
# On Debian, find_package succeeds with only gRPC's C library.
get_property(grpc_includes TARGET gRPC::grpc++ PROPERTY INTERFACE_INCLUDE_DIRECTORIES)
find_path(GRPCPP_HEADERS grpcpp/grpcpp.h HINTS ${grpc_includes} REQUIRED)
# re2's redundant -pthread would prevent some targets from using the precompiled headers.
set_property(TARGET re2::re2 PROPERTY INTERFACE_COMPILE_OPTIONS)
find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin REQUIRED)
find_program(GRPC_PYTHON_PLUGIN grpc_python_plugin REQUIRED)

add_compile_options(-fmacro-prefix-map=${PROJECT_BINARY_DIR}/=)  # As for our own sources.

set(PROTO_CPP ${CMAKE_CURRENT_BINARY_DIR}/cpp)
set(PROTO_PYTHON ${CMAKE_CURRENT_BINARY_DIR}/python)
file(MAKE_DIRECTORY ${PROTO_CPP} ${PROTO_PYTHON})

foreach(name firn/v1/kv firn/v1/database firn/v1/storage firn/v1/cluster grpc/health/v1/health)
  set(source ${name}.proto)
  set(cpp ${PROTO_CPP}/${name})
  add_custom_command(
    OUTPUT ${cpp}.pb.cc ${cpp}.pb.h ${cpp}.grpc.pb.cc ${cpp}.grpc.pb.h
    COMMAND protobuf::protoc --proto_path=${CMAKE_CURRENT_SOURCE_DIR} --cpp_out=${PROTO_CPP}
      --grpc_out=${PROTO_CPP} --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN} ${source}
    DEPENDS ${source} VERBATIM)
  list(APPEND PROTO_MESSAGES ${cpp}.pb.cc)
  list(APPEND PROTO_SERVICES ${cpp}.grpc.pb.cc)
endforeach()
foreach(name kv database storage cluster)
  set(source firn/v1/${name}.proto)
  set(python ${PROTO_PYTHON}/firn/v1/${name})
  add_custom_command(
    OUTPUT ${python}_pb2.py ${python}_pb2.pyi ${python}_pb2_grpc.py
    COMMAND protobuf::protoc --proto_path=${CMAKE_CURRENT_SOURCE_DIR} --python_out=${PROTO_PYTHON}
      --pyi_out=${PROTO_PYTHON} --grpc_out=${PROTO_PYTHON}
      --plugin=protoc-gen-grpc=${GRPC_PYTHON_PLUGIN} ${source}
    DEPENDS ${source} VERBATIM)
  list(APPEND PROTO_MODULES ${python}_pb2.py ${python}_pb2_grpc.py)
endforeach()

# Messages only: the services in src/server/etcd list their methods themselves.
foreach(name auth election import kv lease lock rpc wal)
  set(cpp ${PROTO_CPP}/etcd/${name})
  set(python ${PROTO_PYTHON}/etcd/${name})
  add_custom_command(
    OUTPUT ${cpp}.pb.cc ${cpp}.pb.h ${python}_pb2.py
    COMMAND protobuf::protoc --proto_path=${CMAKE_CURRENT_SOURCE_DIR} --cpp_out=${PROTO_CPP}
      --python_out=${PROTO_PYTHON} etcd/${name}.proto
    DEPENDS etcd/${name}.proto VERBATIM)
  list(APPEND PROTO_ETCD ${cpp}.pb.cc)
  list(APPEND PROTO_MODULES ${python}_pb2.py)
endforeach()
add_library(firn_etcd_messages STATIC ${PROTO_ETCD})
target_include_directories(firn_etcd_messages SYSTEM PUBLIC ${PROTO_CPP})
target_link_libraries(firn_etcd_messages PUBLIC protobuf::libprotobuf)

# Messages only: the service has two names, which src/server/service lists.
set(source grpc/reflection/v1alpha/reflection.proto)
set(cpp ${PROTO_CPP}/grpc/reflection/v1alpha/reflection)
add_custom_command(OUTPUT ${cpp}.pb.cc ${cpp}.pb.h
  COMMAND protobuf::protoc --proto_path=${CMAKE_CURRENT_SOURCE_DIR} --cpp_out=${PROTO_CPP} ${source}
  DEPENDS ${source} VERBATIM)
list(APPEND PROTO_MESSAGES ${cpp}.pb.cc)

add_library(firn_messages STATIC ${PROTO_MESSAGES})
target_include_directories(firn_messages SYSTEM PUBLIC ${PROTO_CPP})
target_link_libraries(firn_messages PUBLIC protobuf::libprotobuf)
add_library(firn_grpc INTERFACE)  # An imported target is visible only in this folder.
target_link_libraries(firn_grpc INTERFACE gRPC::grpc++)
# The stubs are for tests and the cluster benchmark. The program makes generic calls.
add_library(firn_proto STATIC EXCLUDE_FROM_ALL ${PROTO_SERVICES})
target_link_libraries(firn_proto PUBLIC firn_messages gRPC::grpc++)
firn_cold_code(firn_proto)
firn_instrument_foreign(firn_messages firn_etcd_messages firn_proto)
target_precompile_headers(firn_messages PRIVATE <google/protobuf/extension_set.h>
  <google/protobuf/generated_message_reflection.h> <google/protobuf/wire_format.h>)
target_precompile_headers(firn_etcd_messages REUSE_FROM firn_messages)
# The generated sources define conflicting file-local names.
set_target_properties(firn_messages firn_etcd_messages PROPERTIES UNITY_BUILD OFF)
# For tools such as clang-tidy, which need the headers but build nothing.
add_custom_target(firn_proto_headers DEPENDS ${PROTO_MESSAGES} ${PROTO_SERVICES} ${PROTO_ETCD})
add_custom_target(firn_proto_python ALL DEPENDS ${PROTO_MODULES})
