# SPDX-License-Identifier: Apache-2.0
# An outside project whose programs link libfirn_client, but use none of its symbols.
cmake_minimum_required(VERSION 4.4)
project(client C CXX)
add_link_options(-Wl,--as-needed,--gc-sections)
find_package(Firn CONFIG REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(imported REQUIRED IMPORTED_TARGET firn-client)  # Reorders the linker's flags.

add_library(c OBJECT ../consumer/main.c)
add_library(cpp OBJECT ../consumer/main.cc)
foreach(language c cpp)
  target_link_libraries(${language} PRIVATE firn::firn)
  foreach(library firn::firn firn::firn_shared firn::client firn::client_shared PkgConfig::imported)
    string(REGEX REPLACE ".*::" ${language}_ program ${library})
    add_executable(${program} $<TARGET_OBJECTS:${language}>)
    target_link_libraries(${program} PRIVATE ${library})
  endforeach()
endforeach()
