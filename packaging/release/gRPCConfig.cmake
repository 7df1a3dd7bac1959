# SPDX-License-Identifier: Apache-2.0
# Describes the gRPC that libraries.py builds. gRPC writes its own such file only when all its
# libraries are installed, which takes twice as long.
find_package(absl CONFIG REQUIRED)
find_package(c-ares CONFIG REQUIRED)
find_package(re2 CONFIG REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)

set(grpc_libraries grpc++ grpc gpr upb address_sorting)
list(TRANSFORM grpc_libraries REPLACE ".+" "${CMAKE_CURRENT_LIST_DIR}/../../lib\\0.a")
add_library(gRPC::grpc++ INTERFACE IMPORTED)
target_link_libraries(gRPC::grpc++ INTERFACE ${grpc_libraries} protobuf::libprotobuf re2::re2
  c-ares::cares OpenSSL::SSL ZLIB::ZLIB absl::cord absl::flat_hash_map absl::random_random
  absl::statusor absl::str_format absl::synchronization absl::time)
