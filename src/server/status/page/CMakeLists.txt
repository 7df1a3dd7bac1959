# SPDX-License-Identifier: Apache-2.0
# What runs in a browser: the live page, and the page of `firn levels`.
find_package(OpenSSL REQUIRED)
firn_part(page SOURCES page_files.cc USES base LINKS OpenSSL::Crypto)
file(GLOB files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.css *.html *.js)
set(rows "")
foreach(file IN LISTS files)
  firn_literal(${file} firn_page)
  string(APPEND rows "{\"${file}\",\n#include \"${file}.inc\"\n},\n")
endforeach()
file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/page_files.inc CONTENT "${rows}")
