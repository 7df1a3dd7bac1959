// SPDX-License-Identifier: Apache-2.0
#include "cli/import/rocksdb_library.h"

#include <dlfcn.h>

#include <type_traits>
#include <vector>

#include "base/check.h"

namespace firn::cli {
namespace {

// Distributions put the major release into the name, some the minor one too. The name without a
// release comes with the development package only.
std::vector<std::string> InstalledRocksDBNames() {
  constexpr int kMajorMax = 20;
  constexpr int kMajorMin = 7;
  constexpr int kMinorMax = 15;
  std::vector<std::string> names;
  for (int major = kMajorMax; major >= kMajorMin; --major) {
    const std::string name = "librocksdb.so." + std::to_string(major);
    names.push_back(name);
    for (int minor = kMinorMax; minor >= 0; --minor) {
      names.push_back(name + "." + std::to_string(minor));
    }
  }
  names.emplace_back("librocksdb.so");
  return names;
}

Result<void> BindRocksDB(void* handle, RocksDBLibrary& api) {
  std::string missing;
  const auto bind = [&](auto& function, const std::string& name) {
    void* const address = ::dlsym(handle, ("rocksdb_" + name).c_str());
    function = reinterpret_cast<std::remove_reference_t<decltype(function)>>(address);
    if (address == nullptr) {
      missing = name;
    }
  };
  bind(api.free, "free");
  bind(api.create_default_env, "create_default_env");
  bind(api.env_destroy, "env_destroy");
  bind(api.cache_create_lru, "cache_create_lru");
  bind(api.cache_destroy, "cache_destroy");
  bind(api.load_latest_options, "load_latest_options");
  bind(api.load_latest_options_destroy, "load_latest_options_destroy");
  bind(api.get_options_from_string, "get_options_from_string");
  bind(api.options_create, "options_create");
  bind(api.options_destroy, "options_destroy");
  bind(api.options_set_max_open_files, "options_set_max_open_files");
  bind(api.options_set_merge_operator, "options_set_merge_operator");
  bind(api.options_set_wal_dir, "options_set_wal_dir");
  bind(api.list_column_families, "list_column_families");
  bind(api.list_column_families_destroy, "list_column_families_destroy");
  bind(api.open_for_read_only_column_families, "open_for_read_only_column_families");
  bind(api.column_family_handle_destroy, "column_family_handle_destroy");
  bind(api.close, "close");
  bind(api.readoptions_create, "readoptions_create");
  bind(api.readoptions_destroy, "readoptions_destroy");
  bind(api.readoptions_set_fill_cache, "readoptions_set_fill_cache");
  bind(api.readoptions_set_timestamp, "readoptions_set_timestamp");
  bind(api.readoptions_set_total_order_seek, "readoptions_set_total_order_seek");
  bind(api.create_iterator_cf, "create_iterator_cf");
  bind(api.iter_destroy, "iter_destroy");
  bind(api.iter_seek_to_first, "iter_seek_to_first");
  bind(api.iter_seek_to_last, "iter_seek_to_last");
  bind(api.iter_next, "iter_next");
  bind(api.iter_prev, "iter_prev");
  bind(api.iter_valid, "iter_valid");
  bind(api.iter_key, "iter_key");
  bind(api.iter_value, "iter_value");
  bind(api.iter_get_error, "iter_get_error");
  if (!missing.empty()) {
    return Error{ErrorCode::kUnsupported, api.name + " has no function rocksdb_" + missing +
                                              ": name RocksDB 7.8 or later with --library"};
  }
  return {};
}

}  // namespace

Result<RocksDBLibrary> RocksDBLibrary::Load(const std::string& path) {
  for (const std::string& name : path.empty() ? InstalledRocksDBNames() : std::vector{path}) {
    if (void* const handle = ::dlopen(name.c_str(), RTLD_NOW | RTLD_LOCAL)) {
      RocksDBLibrary api{.name = name};
      FIRN_TRY(BindRocksDB(handle, api));
      return api;
    }
  }
  const std::string cause = ::dlerror();
  const char* const advice =
      cause.contains("required by")
          ? "add the directory of the libraries that it was built with to LD_LIBRARY_PATH"
          : "install it, on Debian 12 with 'apt install librocksdb7.8', or name a librocksdb.so "
            "with --library";
  return Error{ErrorCode::kUnsupported, "cannot load RocksDB's library (" + cause + "): " + advice};
}

}  // namespace firn::cli
