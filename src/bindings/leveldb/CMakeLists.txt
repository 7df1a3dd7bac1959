# SPDX-License-Identifier: Apache-2.0
# libfirn-leveldb lets unmodified LevelDB programs use Firn, through LD_PRELOAD or installed under
# LevelDB's name. Everything but the database itself comes from Debian's static LevelDB library; our
# definitions override duplicate symbols.
find_path(LEVELDB_HEADERS leveldb/db.h)
find_library(LEVELDB_ARCHIVE libleveldb.a)
find_library(SNAPPY_LIBRARY snappy)
if(NOT LEVELDB_HEADERS OR NOT LEVELDB_ARCHIVE OR NOT SNAPPY_LIBRARY)
  return()
endif()
add_library(firn_leveldb SHARED interface_destructors.cc leveldb.cc)
set_target_properties(firn_leveldb PROPERTIES OUTPUT_NAME firn-leveldb
  LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/lib"
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
target_include_directories(firn_leveldb PRIVATE ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/include
  ${LEVELDB_HEADERS})
# LevelDB's classes must be exported, regardless of our default visibility.
target_compile_options(firn_leveldb PRIVATE -fvisibility=default)
target_link_libraries(firn_leveldb PRIVATE firn_build_flags firn
  -Wl,--allow-multiple-definition -Wl,--whole-archive ${LEVELDB_ARCHIVE} -Wl,--no-whole-archive
  ${SNAPPY_LIBRARY})
target_link_options(firn_leveldb PRIVATE -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
if(NOT FIRN_SANITIZE)
  target_link_options(firn_leveldb PRIVATE -Wl,--no-undefined)
endif()
if(FIRN_INSTALL AND FIRN_SERVER)
  install(TARGETS firn_leveldb LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT leveldb)
endif()
