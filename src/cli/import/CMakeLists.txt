# SPDX-License-Identifier: Apache-2.0
# Reads the databases of LevelDB and RocksDB.
find_path(LEVELDB_HEADERS leveldb/db.h REQUIRED)
# Statically if possible, because libfirn-leveldb may be installed under the shared library's name.
find_library(FIRN_LEVELDB_READER NAMES libleveldb.a leveldb NAMES_PER_DIR REQUIRED)
find_library(SNAPPY_LIBRARY snappy REQUIRED)
firn_part(import
  SOURCES import_job.cc imported_database.cc leveldb_reader.cc message_socket.cc rocksdb_columns.cc
    rocksdb_library.cc rocksdb_options_file.cc rocksdb_process.cc rocksdb_reader.cc
    rocksdb_source.cc source_logs.cc
  USES cli_common transfer version env format base)
set_source_files_properties(leveldb_reader.cc PROPERTIES
  COMPILE_OPTIONS -fno-rtti SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
target_link_libraries(firn_import PRIVATE ${FIRN_LEVELDB_READER} ${SNAPPY_LIBRARY} ${CMAKE_DL_LIBS})
