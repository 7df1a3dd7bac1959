// SPDX-License-Identifier: Apache-2.0
#include "cli/import/rocksdb_reader.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <tuple>

#include "base/check.h"
#include "cli/common/notation.h"
#include "env/posix_file_system.h"

namespace firn::cli {
namespace {

// The options that the application last used. They name RocksDB's built-in merge operators and
// table formats. Empty if this release of RocksDB cannot load them.
class SavedRocksDBOptions {
 public:
  SavedRocksDBOptions(const RocksDBLibrary& api, const std::string& directory, void* env)
      : api_(api) {
    constexpr std::size_t kCacheBytes = 8 << 20;
    void* const cache = api.cache_create_lru(kCacheBytes);
    char* error = nullptr;
    api.load_latest_options(directory.c_str(), env, true, cache, &database_, &count_, &names_,
                            &families_, &error);
    api.free(error);
    api.cache_destroy(cache);
  }
  SavedRocksDBOptions(const SavedRocksDBOptions&) = delete;
  SavedRocksDBOptions& operator=(const SavedRocksDBOptions&) = delete;
  ~SavedRocksDBOptions() {
    if (database_ != nullptr) {
      api_.load_latest_options_destroy(database_, names_, families_, count_);
    }
  }

  void* OfDatabase(void* fallback) const { return database_ != nullptr ? database_ : fallback; }
  const void* OfFamily(const std::string& name, const void* fallback) const {
    for (std::size_t i = 0; database_ != nullptr && i < count_; ++i) {
      if (name == names_[i]) {
        return families_[i];
      }
    }
    return fallback;
  }

 private:
  const RocksDBLibrary& api_;
  void* database_ = nullptr;
  std::size_t count_ = 0;
  char** names_ = nullptr;
  void** families_ = nullptr;
};

}  // namespace

Result<void> RocksDBReader::Open(const std::string& directory) {
  directory_ = directory;
  FIRN_TRY(Lock());
  FIRN_TRY(ReadDirectory());
  env_ = {api_.create_default_env(), api_.env_destroy};
  const Object defaults(api_.options_create(), api_.options_destroy);
  const SavedRocksDBOptions saved(api_, directory, env_.get());
  // A crash can leave a column family out of the saved options, so the manifest decides.
  FIRN_TRY(ListFamilies(defaults.get()));
  std::vector<const void*> family_options;
  family_options.reserve(names_.size());
  for (const std::string& name : names_) {
    family_options.push_back(saved.OfFamily(name, defaults.get()));
  }
  return OpenFamilies(saved.OfDatabase(defaults.get()), family_options);
}

// A read-only open takes no lock. A shared one excludes RocksDB's, and needs no write permission.
Result<void> RocksDBReader::Lock() {
  const std::string path = JoinPath(directory_, "LOCK");
  lock_ = posix::Descriptor(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (!lock_.valid()) {  // A checkpoint has no such file.
    return errno == ENOENT ? Result<void>() : posix::AccessError("open", path, errno);
  }
  struct flock whole{};
  whole.l_type = F_RDLCK;
  whole.l_whence = SEEK_SET;
  if (::fcntl(lock_.get(), F_SETLK, &whole) == 0) {
    return {};
  }
  if (errno != EAGAIN && errno != EACCES) {
    return posix::SystemError("lock", path, errno);
  }
  return Error{ErrorCode::kBusy,
               directory_ + ": a program has this database open: stop it, or import a checkpoint"};
}

Result<void> RocksDBReader::ReadDirectory() {
  FIRN_TRY_ASSIGN(const std::vector<std::string> files, PosixFileSystem()->List(directory_));
  std::string latest;
  for (const std::string& file : files) {
    has_logs_ = has_logs_ || file.ends_with(".log");
    if (file.starts_with("OPTIONS-") && file.find('.') == std::string::npos &&
        std::tuple(file.size(), file) > std::tuple(latest.size(), latest)) {
      latest = file;
    }
  }
  if (!latest.empty()) {
    FIRN_TRY_ASSIGN(options_text_, ReadWholeFile(*PosixFileSystem(), JoinPath(directory_, latest)));
  }
  return {};
}

std::string RocksDBReader::Option(std::string_view name) const {
  const std::string label = "\n  " + std::string(name) + "=";
  const std::size_t found = options_text_.find(label);
  if (found == std::string::npos) {
    return "";
  }
  const std::size_t begin = found + label.size();
  return options_text_.substr(begin, options_text_.find('\n', begin) - begin);
}

Result<void> RocksDBReader::ListFamilies(const void* options) {
  std::size_t count = 0;
  char* error = nullptr;
  char** const names = api_.list_column_families(options, directory_.c_str(), &count, &error);
  names_.assign(names, names + count);
  api_.list_column_families_destroy(names, count);
  return Check(error, directory_);
}

Result<void> RocksDBReader::OpenFamilies(void* options,
                                         const std::vector<const void*>& family_options) {
  constexpr int kOpenFilesMax = 256;
  api_.options_set_max_open_files(options, kOpenFilesMax);
  api_.options_set_paranoid_checks(options, 1);
  // The default mode would silently drop the rest of the log after a damaged record.
  constexpr int kTolerateCorruptedTailRecords = 0;
  api_.options_set_wal_recovery_mode(options, kTolerateCorruptedTailRecords);
  // The options of a copied database may still name the directory of the original.
  const std::string logs = has_logs_ ? "" : Option("wal_dir");
  api_.options_set_wal_dir(options, logs.c_str());

  std::vector<const char*> names(names_.size());
  std::ranges::transform(names_, names.begin(), [](const std::string& n) { return n.c_str(); });
  std::vector<void*> handles(names.size());
  char* error = nullptr;
  database_ = {api_.open_for_read_only_column_families(
                   options, directory_.c_str(), static_cast<int>(names.size()), names.data(),
                   family_options.data(), handles.data(), 0, &error),
               api_.close};
  FIRN_TRY(Check(error, directory_));
  for (void* const handle : handles) {
    handles_.emplace_back(handle, api_.column_family_handle_destroy);
  }
  return {};
}

Result<void> RocksDBReader::ForEach(std::size_t family, const Visitor& visit) {
  const Object options(api_.readoptions_create(), api_.readoptions_destroy);
  api_.readoptions_set_fill_cache(options.get(), 0);
  api_.readoptions_set_total_order_seek(options.get(), 1);
  const Object rows(api_.create_iterator_cf(database_.get(), options.get(), handles_[family].get()),
                    api_.iter_destroy);
  for (api_.iter_seek_to_first(rows.get()); api_.iter_valid(rows.get()) != 0;
       api_.iter_next(rows.get())) {
    std::size_t key_size = 0;
    std::size_t value_size = 0;
    const char* const key = api_.iter_key(rows.get(), &key_size);
    const char* const value = api_.iter_value(rows.get(), &value_size);
    FIRN_TRY(visit({key, key_size}, {value, value_size}));
  }
  char* error = nullptr;
  api_.iter_get_error(rows.get(), &error);
  return Check(
      error, directory_ + ": column family \"" + Write(Notation::kEscaped, names_[family]) + "\"");
}

Result<void> RocksDBReader::Check(char* error, const std::string& where) const {
  if (error == nullptr) {
    return {};
  }
  const std::string said = error;
  api_.free(error);
  const auto mentions = [&](const char* word) { return said.find(word) != std::string::npos; };
  const std::string text = where + ": RocksDB reports \"" + said + "\". ";
  if (mentions("merge_operator") || mentions("comparator")) {
    return Error{ErrorCode::kUnsupported,
                 text +
                     "This needs code of your application. Apply merge operands with a full "
                     "compaction there, or copy the data with a program of your own"};
  }
  const std::string writer = Option("rocksdb_version");
  return Error{ErrorCode::kIo, text + "If " + api_.name + " is older than the release that wrote " +
                                   "the database" + (writer.empty() ? "" : " (" + writer + ")") +
                                   ", name a newer one with --library"};
}

}  // namespace firn::cli
