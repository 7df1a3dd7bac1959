// SPDX-License-Identifier: Apache-2.0
//
// The part of RocksDB's C API that an import uses. The library is loaded at run time, so that the
// program needs RocksDB neither to build nor to run, and can use the release that wrote the data.
#pragma once

#include <cstddef>
#include <string>

#include "firn/result.h"

namespace firn::cli {

// How to get a release that reads the databases of today.
inline constexpr const char* kNewerRocksDBAdvice =
    "install a current librocksdb, for example with 'micromamba create -p ~/rocksdb -c conda-forge "
    "rocksdb', and repeat this command with LD_LIBRARY_PATH=~/rocksdb/lib in front";

// Each member is the function of rocksdb/c.h with the prefix "rocksdb_". Objects are opaque.
struct RocksDBLibrary {
  // An empty `path` selects the newest installed release. The library is never unloaded, because
  // its threads keep running.
  static Result<RocksDBLibrary> Load(const std::string& path);

  std::string name;  // The path or file name that was passed to dlopen.

  void (*free)(void* memory) = nullptr;
  void* (*create_default_env)() = nullptr;
  void (*env_destroy)(void* env) = nullptr;
  void* (*cache_create_lru)(std::size_t bytes) = nullptr;
  void (*cache_destroy)(void* cache) = nullptr;

  void (*load_latest_options)(const char* directory, void* env, bool ignores_unknown, void* cache,
                              void** options, std::size_t* families, char*** names,
                              void*** family_options, char** error) = nullptr;
  void (*load_latest_options_destroy)(void* options, char** names, void** family_options,
                                      std::size_t families) = nullptr;
  void (*get_options_from_string)(const void* base, const char* text, void* result,
                                  char** error) = nullptr;
  void* (*options_create)() = nullptr;
  void (*options_destroy)(void* options) = nullptr;
  void (*options_set_max_open_files)(void* options, int files) = nullptr;
  void (*options_set_merge_operator)(void* options, void* merge_operator) = nullptr;
  void (*options_set_wal_dir)(void* options, const char* directory) = nullptr;

  char** (*list_column_families)(const void* options, const char* directory, std::size_t* families,
                                 char** error) = nullptr;
  void (*list_column_families_destroy)(char** names, std::size_t families) = nullptr;
  void* (*open_for_read_only_column_families)(const void* options, const char* directory,
                                              int families, const char* const* names,
                                              const void* const* family_options, void** handles,
                                              unsigned char rejects_wal, char** error) = nullptr;
  void (*column_family_handle_destroy)(void* family) = nullptr;
  void (*close)(void* database) = nullptr;

  void* (*readoptions_create)() = nullptr;
  void (*readoptions_destroy)(void* options) = nullptr;
  void (*readoptions_set_fill_cache)(void* options, unsigned char is_on) = nullptr;
  void (*readoptions_set_timestamp)(void* options, const char* time, std::size_t size) = nullptr;
  void (*readoptions_set_total_order_seek)(void* options, unsigned char is_on) = nullptr;

  void* (*create_iterator_cf)(void* database, const void* options, void* family) = nullptr;
  void (*iter_destroy)(void* iterator) = nullptr;
  void (*iter_seek_to_first)(void* iterator) = nullptr;
  void (*iter_seek_to_last)(void* iterator) = nullptr;
  void (*iter_next)(void* iterator) = nullptr;
  void (*iter_prev)(void* iterator) = nullptr;
  unsigned char (*iter_valid)(const void* iterator) = nullptr;
  const char* (*iter_key)(const void* iterator, std::size_t* size) = nullptr;
  const char* (*iter_value)(const void* iterator, std::size_t* size) = nullptr;
  void (*iter_get_error)(const void* iterator, char** error) = nullptr;
};

}  // namespace firn::cli
