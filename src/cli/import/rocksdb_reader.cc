// SPDX-License-Identifier: Apache-2.0
#include "cli/import/rocksdb_reader.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "base/check.h"
#include "base/text/ascii.h"
#include "cli/common/paths.h"
#include "cli/import/import_source.h"
#include "cli/import/source_logs.h"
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
    error_ = error != nullptr ? error : "";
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

  const std::string& error() const { return error_; }
  void* OfDatabase(void* fallback) const { return database_ != nullptr ? database_ : fallback; }
  void* OfFamily(const std::string& name, void* fallback) const {
    for (std::size_t i = 0; database_ != nullptr && i < count_; ++i) {
      if (name == names_[i]) {
        return families_[i];
      }
    }
    return fallback;
  }

 private:
  const RocksDBLibrary& api_;
  std::string error_;
  void* database_ = nullptr;
  std::size_t count_ = 0;
  char** names_ = nullptr;
  void** families_ = nullptr;
};

// RocksDB would load one of its own operators for these names, but does not save them so: they name
// an operator of the application, or one whose delimiter is not recorded.
bool IsAmbiguousMergeOperator(std::string_view name) {
  constexpr std::array<std::string_view, 10> kNames = {"bytesxor",
                                                       "max",
                                                       "put",
                                                       "put_v1",
                                                       "sortlist",
                                                       "stringappend",
                                                       "stringappendtest",
                                                       "uint64add",
                                                       "StringAppendOperator",
                                                       "StringAppendTESTOperator"};
  return std::ranges::count(kNames, name) > 0;
}

}  // namespace

Result<void> RocksDBReader::Open(const std::string& directory, const std::string& log_directory) {
  directory_ = directory;
  FIRN_TRY(Lock());
  FIRN_TRY_ASSIGN(options_, RocksDBOptionsFile::Read(directory));
  FIRN_TRY(log_directory.empty() ? CheckLogDirectory() : Result<void>());
  log_directory_ = log_directory.empty() ? directory : log_directory;
  env_ = {api_.create_default_env(), api_.env_destroy};
  const Object defaults(api_.options_create(), api_.options_destroy);
  const SavedRocksDBOptions saved(api_, directory, env_.get());
  options_error_ = options_.OfDatabase("rocksdb_version").empty() ? "" : saved.error();
  // A crash can leave a column family out of the saved options, so the manifest decides.
  FIRN_TRY(ListFamilies(defaults.get()));
  std::vector<const void*> family_options;
  family_options.reserve(names_.size());
  for (const std::string& name : names_) {
    void* const options = saved.OfFamily(name, defaults.get());
    // Without an operator, reading fails only if the family has operands.
    if (const std::string_view merge = options_.OfFamily(name, "merge_operator");
        IsAmbiguousMergeOperator(merge) && !merges_with_builtins_) {
      api_.options_set_merge_operator(options, nullptr);
      unconfirmed_operator_ = merge;
    }
    family_options.push_back(options);
  }
  return OpenFamilies(saved.OfDatabase(defaults.get()), family_options);
}

// The options of a copy or a checkpoint still name the directory of the original's logs, and
// nothing shows whether this database is the original.
Result<void> RocksDBReader::CheckLogDirectory() const {
  FIRN_TRY_ASSIGN(const std::vector<std::string> logs, ListSourceLogs(directory_));
  const std::string saved(options_.OfDatabase("wal_dir"));
  if (!logs.empty() || saved.empty() || ResolvePath(saved) == ResolvePath(directory_)) {
    return {};
  }
  return Error{ErrorCode::kInvalidArgument,
               directory_ + " has no write-ahead log, and its options name " + saved +
                   ", which may belong to another database: name the directory of its logs with "
                   "--wal-dir, or for a checkpoint add --wal-dir " +
                   directory_};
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

bool RocksDBReader::IsReversed(std::string_view family) const {
  return options_.OfFamily(family, "comparator").starts_with("rocksdb.ReverseBytewiseComparator");
}

bool RocksDBReader::HasTimestamps(std::string_view family) const {
  return options_.OfFamily(family, "comparator").ends_with("BytewiseComparator.u64ts");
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
  // With the application's values, RocksDB might pass over a missing or replaced table, or drop the
  // rest of the log after a damaged record.
  constexpr const char* kReportEveryLoss =
      "paranoid_checks=true;best_efforts_recovery=false;verify_sst_unique_id_in_manifest=true;"
      "wal_recovery_mode=kTolerateCorruptedTailRecords";
  char* error = nullptr;
  api_.get_options_from_string(options, kReportEveryLoss, options, &error);
  FIRN_TRY(Check(error, directory_));
  api_.options_set_wal_dir(options, log_directory_.c_str());

  std::vector<const char*> names(names_.size());
  std::ranges::transform(names_, names.begin(), [](const std::string& n) { return n.c_str(); });
  std::vector<void*> handles(names.size());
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

Result<void> RocksDBReader::ForEach(std::size_t family, bool goes_backward, const Visitor& visit) {
  const Object options(api_.readoptions_create(), api_.readoptions_destroy);
  api_.readoptions_set_fill_cache(options.get(), 0);
  api_.readoptions_set_total_order_seek(options.get(), 1);
  const std::string latest(sizeof(std::uint64_t), '\xff');
  if (HasTimestamps(names_[family])) {
    api_.readoptions_set_timestamp(options.get(), latest.data(), latest.size());
  }
  const Object rows(api_.create_iterator_cf(database_.get(), options.get(), handles_[family].get()),
                    api_.iter_destroy);
  const auto start = goes_backward ? api_.iter_seek_to_last : api_.iter_seek_to_first;
  const auto step = goes_backward ? api_.iter_prev : api_.iter_next;
  for (start(rows.get()); api_.iter_valid(rows.get()) != 0; step(rows.get())) {
    std::size_t key_size = 0;
    std::size_t value_size = 0;
    const char* const key = api_.iter_key(rows.get(), &key_size);
    const char* const value = api_.iter_value(rows.get(), &value_size);
    FIRN_TRY_ASSIGN(const auto columns, columns_.At(rows.get(), {value, value_size}));
    FIRN_TRY(visit({key, key_size}, columns));
  }
  char* error = nullptr;
  api_.iter_get_error(rows.get(), &error);
  return Check(error, directory_ + ": " + FamilyLabel(names_[family]));
}

std::string RocksDBReader::ComparatorAdvice() const {
  const bool is_rocksdict = options_.OfFamily("default", "comparator") == "rocksdict";
  return is_rocksdict
             ? "rocksdict wrote this database in its default mode, which stores Python objects in "
               "an order of its own. In Python, encode them as bytes into a database with "
               "raw_mode=True, and import that"
             : "Reading keys in the order of a custom comparator needs code of your application. "
               "There, write them to a database with the default comparator, and import that";
}

std::string RocksDBReader::MergeAdvice() const {
  const std::string advice =
      "Applying these merge operands needs code of your application. Run a full compaction there, "
      "and import again";
  return unconfirmed_operator_.empty() ? advice
                                       : advice + ". If " + QuoteSourceText(unconfirmed_operator_) +
                                             " is RocksDB's own operator with its default "
                                             "settings, add --builtin-merge instead";
}

Result<void> RocksDBReader::Check(char* error, const std::string& where) const {
  if (error == nullptr) {
    return {};
  }
  const std::string said = error;
  api_.free(error);
  const auto mentions = [lower = text::LowerCase(said)](const char* words) {
    return lower.contains(words);
  };
  const std::string text = where + ": RocksDB reports \"" + said + "\". ";
  const std::string writer(options_.OfDatabase("rocksdb_version"));
  const std::string too_old = api_.name + " is older than the release that wrote the database" +
                              (writer.empty() ? "" : " (" + writer + ")");
  if (mentions("format_version") || mentions("format version")) {
    return Error{ErrorCode::kUnsupported,
                 text + "This means that " + too_old + ": " + kNewerRocksDBAdvice};
  }
  if (mentions("merge_operator") || mentions("comparator")) {
    const std::string advice = mentions("comparator") ? ComparatorAdvice() : MergeAdvice();
    return Error{
        ErrorCode::kUnsupported,
        text + advice +
            (options_error_.empty() ? ""
                                    : ". If it is one of RocksDB's own, the cause is that " +
                                          api_.name + " cannot load the OPTIONS file (" +
                                          options_error_ + "): " + kNewerRocksDBAdvice)};
  }
  if (mentions("checksum mismatch") || mentions("mismatch in unique id") ||
      mentions("no such file")) {
    return Error{ErrorCode::kIo, text + "A file is damaged or missing: import a complete copy"};
  }
  return Error{ErrorCode::kIo, said.starts_with("IO error")
                                   ? where + ": " + said
                                   : text + "If " + too_old + ", " + kNewerRocksDBAdvice};
}

}  // namespace firn::cli
