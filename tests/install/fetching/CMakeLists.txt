# SPDX-License-Identifier: Apache-2.0
# A third-party project that fetches Firn and fails on any side effect.
cmake_minimum_required(VERSION 4.4)
project(fetching CXX)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_COMPILE_WARNING_AS_ERROR ON)
get_cmake_property(names VARIABLES)
list(FILTER names INCLUDE REGEX "^(BUILD|CMAKE)_")
list(FILTER names EXCLUDE REGEX "_(FILE|LINE|FUNCTION)$|MATCH|ARG[CNV]")
foreach(name IN LISTS names)
  set(before_${name} "${${name}}")
endforeach()

include(FetchContent)
cmake_language(EVAL CODE "${DECLARATION}")  # From docs/install.md.
FetchContent_MakeAvailable(firn)

foreach(name IN LISTS names)
  if(NOT "${${name}}" STREQUAL "${before_${name}}")
    message(SEND_ERROR "${name} was '${before_${name}}' and is '${${name}}'")
  endif()
endforeach()
get_property(tests DIRECTORY ${firn_SOURCE_DIR} PROPERTY TESTS)
get_property(folders DIRECTORY ${firn_SOURCE_DIR} PROPERTY SUBDIRECTORIES)
list(TRANSFORM folders REPLACE "${firn_SOURCE_DIR}/" "")
message(STATUS "Firn brings tests '${tests}' and folders '${folders}'")

add_executable(consumer ../consumer/main.cc)
target_link_libraries(consumer PRIVATE firn::firn)
add_executable(client EXCLUDE_FROM_ALL ../consumer/main.cc)
target_link_libraries(client PRIVATE firn::client)
