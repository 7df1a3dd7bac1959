# SPDX-License-Identifier: Apache-2.0
cmake_minimum_required(VERSION 3.25)
project(consumer CXX)
find_package(Firn 0.2 CONFIG REQUIRED)  # Later releases must satisfy this too.
add_executable(consumer main.cc)
target_link_libraries(consumer PRIVATE firn::firn)
add_executable(consumer_shared main.cc)
target_link_libraries(consumer_shared PRIVATE firn::firn_shared)
if(TARGET firn::s3)
  add_executable(bucket bucket.cc)
  target_link_libraries(bucket PRIVATE firn::s3)
  add_executable(bucket_shared bucket.cc)
  target_link_libraries(bucket_shared PRIVATE firn::s3_shared)
endif()
