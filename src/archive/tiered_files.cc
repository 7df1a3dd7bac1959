// SPDX-License-Identifier: Apache-2.0
#include "archive/tiered_files.h"

#include <algorithm>
#include <utility>

#include "archive/archive_setup.h"
#include "base/check.h"
#include "env/parallel.h"

namespace firn {
namespace {

constexpr std::string_view kDownloadFilePrefix = "ARCHIVE-DOWNLOAD-";
constexpr std::uint64_t kDefaultCacheBytes = std::uint64_t{256} << 20;
constexpr std::uint64_t kReadAheadBytesMin = std::uint64_t{1} << 20;

}  // namespace

// One table, which all its handles share.
class TieredFiles::Entry {
 public:
  struct Source {
    std::shared_ptr<const ReadableFile> file;
    bool is_cold = false;
  };

  Entry(std::shared_ptr<FileSystem> files, std::string path,
        std::shared_ptr<std::atomic<std::uint64_t>> reads)
      : files_(std::move(files)), path_(std::move(path)), reads_(std::move(reads)) {
    Touch();
  }

  Result<Source> Open() FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    if (cold_ != nullptr) {
      return Source{cold_, true};
    }
    if (local_ == nullptr) {
      FIRN_TRY_ASSIGN(local_, files_->OpenReadable(path_));
    }
    return Source{local_, false};
  }

  // With null, the table is local again.
  void SetCold(std::shared_ptr<const ColdFile> cold) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    cold_.swap(cold);
    local_ = nullptr;
  }
  std::shared_ptr<const ColdFile> cold() const FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    return cold_;
  }

  void Touch() {
    used_.store(reads_->fetch_add(1, std::memory_order_relaxed), std::memory_order_relaxed);
  }
  std::uint64_t used() const { return used_.load(std::memory_order_relaxed); }
  const std::string& path() const { return path_; }

 private:
  const std::shared_ptr<FileSystem> files_;
  const std::string path_;
  const std::shared_ptr<std::atomic<std::uint64_t>> reads_;
  std::atomic<std::uint64_t> used_{0};
  mutable Mutex mutex_;
  std::shared_ptr<const ReadableFile> local_ FIRN_GUARDED_BY(mutex_);
  std::shared_ptr<const ColdFile> cold_ FIRN_GUARDED_BY(mutex_);
};

class TieredFiles::Handle final : public ReadableFile {
 public:
  explicit Handle(std::shared_ptr<Entry> entry) : entry_(std::move(entry)) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    entry_->Touch();
    return Use<std::size_t>([&](const ReadableFile& file) { return file.Read(offset, out); });
  }
  Result<std::uint64_t> Size() const override {
    return Use<std::uint64_t>([](const ReadableFile& file) { return file.Size(); });
  }
  void WillRead(std::uint64_t offset, std::uint64_t length) const override {
    if (const auto source = entry_->Open()) {
      source->file->WillRead(offset, length);
    }
  }
  bool TryRead(std::uint64_t offset, std::span<char> out) const override {
    entry_->Touch();
    const auto source = entry_->Open();
    return source && source->file->TryRead(offset, out);
  }

 private:
  // A local file that has no descriptor fails if it is evicted meanwhile.
  template <typename Value, typename Call>
  Result<Value> Use(const Call& call) const {
    FIRN_TRY_ASSIGN(const Entry::Source source, entry_->Open());
    Result<Value> result = call(*source.file);
    const auto cold = result || source.is_cold ? nullptr : entry_->cold();
    return cold != nullptr ? call(*cold) : result;
  }

  const std::shared_ptr<Entry> entry_;
};

TieredFiles::TieredFiles(Setup setup)
    : ForwardingFileSystem(setup.files),
      setup_(std::move(setup)),
      context_(new ColdContext{
          .files = setup_.files,
          .directory = setup_.directory,
          .cache = {setup_.files, setup_.directory,
                    setup_.local_bytes_max > 0 ? setup_.local_bytes_max : kDefaultCacheBytes},
          .read_ahead = {setup_.scheduler,
                         std::max(kReadAheadBytesMin, setup_.memory_budget_bytes / 8)}}),
      tails_task_(*setup_.scheduler, kTransferLane, [this] { FetchTails(); }) {}

// NOLINTNEXTLINE(bugprone-exception-escape): only allocations throw, which is fatal.
TieredFiles::~TieredFiles() { StopFetchingTails(); }

std::optional<std::string> TieredFiles::TableAt(const std::string& path) const {
  const std::size_t slash = path.rfind('/');
  std::string name = path.substr(slash + 1);
  return std::string_view(path).substr(0, slash) == setup_.directory && ParseTableName(name)
             ? std::optional(std::move(name))
             : std::nullopt;
}

TieredFiles::Known& TieredFiles::KnownAs(const std::string& name) {
  Known& known = known_[name];
  if (known.entry == nullptr) {
    known.entry = std::make_shared<Entry>(setup_.files, JoinPath(setup_.directory, name), reads_);
  }
  return known;
}

std::shared_ptr<const ColdFile> TieredFiles::MakeCold(const ArchivedFile& file,
                                                      const std::shared_ptr<ArchiveStore>& store) {
  return std::make_shared<ColdFile>(context_, store, file, ++last_cold_id_);
}

void TieredFiles::AddCold(const std::vector<ArchivedFile>& files,
                          const std::shared_ptr<ArchiveStore>& store) {
  const std::vector<std::string> local =
      base().List(setup_.directory).value_or(std::vector<std::string>());
  MutexLock lock(mutex_);
  for (const ArchivedFile& file : files) {
    if (!std::ranges::binary_search(local, file.name)) {
      Known& known = KnownAs(file.name);
      known = {.entry = known.entry, .bytes = file.bytes, .archived = file, .is_cold = true};
      known.entry->SetCold(MakeCold(file, store));
    }
  }
}

Result<void> TieredFiles::DeleteLeftovers(std::string_view prefix) {
  FIRN_TRY_ASSIGN(const std::vector<std::string> names, base().List(setup_.directory));
  for (const std::string& name : names) {
    bool is_leftover = name.starts_with(prefix) || name.starts_with(kCacheFilePrefix) ||
                       name.starts_with(kDownloadFilePrefix);
    if (name.starts_with(kTailFilePrefix)) {
      MutexLock lock(mutex_);
      const auto known = known_.find(std::string_view(name).substr(kTailFilePrefix.size()));
      is_leftover = known == known_.end() || !known->second.is_cold;
    }
    if (is_leftover) {
      FIRN_TRY(base().Delete(JoinPath(setup_.directory, name)));
    }
  }
  return {};
}

std::vector<std::shared_ptr<TieredFiles::Entry>> TieredFiles::ColdEntries() const {
  std::vector<std::shared_ptr<Entry>> entries;
  MutexLock lock(mutex_);
  for (const auto& [name, known] : known_) {
    if (known.is_cold) {
      entries.push_back(known.entry);
    }
  }
  return entries;
}

// The table gets its name only once it is durable and intact.
Result<void> TieredFiles::Download(Entry& entry) {
  const std::shared_ptr<const ColdFile> cold = entry.cold();
  const ArchivedFile& file = cold->file();
  const std::string path = JoinPath(setup_.directory, std::string(kDownloadFilePrefix) + file.name);
  FIRN_TRY_ASSIGN(const auto out, base().CreateAppendable(path));
  FIRN_TRY(cold->DownloadTo(*out));
  FIRN_TRY(out->Sync());
  FIRN_TRY(out->Close());
  if (Result<void> checked = CheckTableFile(base(), path); !checked) {
    return checked.error().code == ErrorCode::kCorruption
               ? cold->store().At(file.object, checked.error())
               : checked;
  }
  FIRN_TRY(base().Link(path, entry.path()));
  FIRN_TRY(base().Delete(path));
  entry.SetCold(nullptr);
  cold->DeleteTail();
  MutexLock lock(mutex_);
  Known& known = KnownAs(file.name);
  known.is_cold = false;
  known.archived.reset();
  return {};
}

Result<void> TieredFiles::DownloadAll() {
  const std::vector<std::shared_ptr<Entry>> cold = ColdEntries();
  if (cold.empty()) {
    return {};
  }
  FIRN_TRY(ForEachInParallel(*setup_.scheduler, kTransferLane.work, cold.size(),
                             [&](std::size_t index) { return Download(*cold[index]); }));
  return base().SyncDirectory(setup_.directory);
}

void TieredFiles::FetchTailsSoon() {
  if (usage().cold > 0) {
    tails_task_.Schedule();
  }
}

void TieredFiles::StopFetchingTails() {
  is_stopping_ = true;
  tails_task_.Stop();
}

// After a failure, a tail is fetched when it is first read.
void TieredFiles::FetchTails() {
  const std::vector<std::shared_ptr<Entry>> cold = ColdEntries();
  static_cast<void>(ForEachInParallel(
      *setup_.scheduler, kTransferLane.work, cold.size(), [&](std::size_t index) -> Result<void> {
        return is_stopping_ ? Error{ErrorCode::kClosed} : cold[index]->cold()->FetchTail();
      }));
}

void TieredFiles::NoteTree(const Version& version) {
  MutexLock lock(mutex_);
  for (auto& [name, known] : known_) {
    known.is_live = false;
  }
  for (const auto& table : version.AllFiles()) {
    Known& known = KnownAs(Describe(table->meta().name));
    known.bytes = table->meta().bytes();
    known.is_live = true;
  }
}

void TieredFiles::NoteArchived(const std::vector<ArchivedFile>& files) {
  MutexLock moving(moving_);
  MutexLock lock(mutex_);
  for (auto& [name, known] : known_) {
    if (!known.is_cold) {
      known.archived.reset();
    }
  }
  for (const ArchivedFile& file : files) {
    if (const auto found = known_.find(file.name); found != known_.end()) {
      Known& known = found->second;
      if (known.is_cold && (known.archived->object != file.object ||
                            &known.entry->cold()->store() != setup_.store.get())) {
        known.entry->SetCold(MakeCold(file, setup_.store));
      }
      known.archived = file;
    }
  }
}

std::vector<std::string> TieredFiles::ArchivedObjects() const {
  std::vector<std::string> objects;
  MutexLock lock(mutex_);
  for (const auto& [name, known] : known_) {
    if (known.archived) {
      objects.push_back(known.archived->object);
    }
  }
  return objects;
}

TieredFiles::Usage TieredFiles::usage() const {
  Usage usage;
  MutexLock lock(mutex_);
  for (const auto& [name, known] : known_) {
    usage.local += known.is_cold ? known.archived->tail_bytes : known.bytes;
    usage.cold += known.is_cold ? known.bytes : 0;
    usage.evictable += !known.is_cold && known.archived ? known.bytes : 0;
    usage.unarchived += known.is_live && !known.archived ? known.bytes : 0;
  }
  return usage;
}

bool TieredFiles::needs_upload() const {
  if (setup_.local_bytes_max == 0) {
    return false;
  }
  const Usage now = usage();
  return now.unarchived > (now.local - now.evictable > TableBytesMax() ? 0 : TableBytesMax() / 6);
}

bool TieredFiles::is_over_limit() const {
  if (setup_.local_bytes_max == 0) {
    return false;
  }
  const Usage now = usage();
  return now.local > TableBytesMax() && now.unarchived + now.evictable > 0;
}

void TieredFiles::AddUsage(ArchiveStatus& status) const {
  const Usage now = usage();
  status.local_bytes = now.local + context_->cache.bytes();
  status.cold_bytes = now.cold;
}

Result<void> TieredFiles::EvictTable(const ArchivedFile& file) {
  std::shared_ptr<Entry> entry;
  {
    MutexLock lock(mutex_);
    const Known& known = KnownAs(file.name);
    FIRN_INVARIANT("I-A4", known.archived && known.archived->object == file.object, file.name);
    entry = known.entry;
  }
  const std::shared_ptr<const ColdFile> cold = MakeCold(file, setup_.store);
  if (const auto local = entry->Open();
      local && CheckTableChecksums(base(), entry->path(), file.bytes - file.tail_bytes)) {
    static_cast<void>(cold->CopyTailOf(*local->file));  // Or it is downloaded when needed.
  }
  entry->SetCold(cold);
  if (Result<void> deleted = base().Delete(entry->path());
      !deleted && deleted.error().code != ErrorCode::kNotFound) {
    entry->SetCold(nullptr);
    cold->DeleteTail();
    return deleted;
  }
  MutexLock lock(mutex_);
  KnownAs(file.name).is_cold = true;
  return {};
}

// The cache has a quarter of the limit, and whatever the tables leave.
void TieredFiles::Evict() {
  if (setup_.local_bytes_max == 0) {
    return;
  }
  MutexLock moving(moving_);
  std::uint64_t local = usage().local;
  if (local > TableBytesMax()) {
    std::vector<std::pair<std::uint64_t, ArchivedFile>> candidates;
    {
      MutexLock lock(mutex_);
      for (const auto& [name, known] : known_) {
        if (known.archived && !known.is_cold) {
          candidates.emplace_back(known.entry->used(), *known.archived);
        }
      }
    }
    std::ranges::sort(candidates, {}, [](const auto& candidate) { return candidate.first; });
    for (const auto& [used, file] : candidates) {
      if (local > TableBytesMax() && EvictTable(file)) {
        local -= file.bytes - file.tail_bytes;
      }
    }
  }
  context_->cache.SetCapacity(setup_.local_bytes_max - std::min(local, TableBytesMax()));
}

Result<std::unique_ptr<ReadableFile>> TieredFiles::OpenReadable(const std::string& path) {
  const std::optional<std::string> name = TableAt(path);
  std::shared_ptr<Entry> entry;
  if (name) {
    MutexLock lock(mutex_);
    const auto known = known_.find(*name);
    // Without a limit, no open file has to be replaced.
    entry = known != known_.end() && known->second.is_cold ? known->second.entry
            : setup_.local_bytes_max > 0                   ? KnownAs(*name).entry
                                                           : nullptr;
  }
  if (entry == nullptr) {
    return base().OpenReadable(path);
  }
  FIRN_TRY(entry->Open());
  return std::unique_ptr<ReadableFile>(std::make_unique<Handle>(std::move(entry)));
}

Result<std::unique_ptr<ReadableFile>> TieredFiles::OpenUncached(const std::string& path) {
  MutexLock moving(moving_);
  if (const std::optional<std::string> name = TableAt(path)) {
    MutexLock lock(mutex_);
    if (const auto known = known_.find(*name); known != known_.end() && known->second.is_cold) {
      return Error{ErrorCode::kUnsupported, path + ": only in the archive"};
    }
  }
  return base().OpenUncached(path);
}

Result<std::unique_ptr<AppendableFile>> TieredFiles::CreateAppendable(const std::string& path) {
  if (before_new_table_ && TableAt(path)) {
    before_new_table_();
  }
  return base().CreateAppendable(path);
}

Result<void> TieredFiles::Delete(const std::string& path) {
  const std::optional<std::string> name = TableAt(path);
  if (!name) {
    return base().Delete(path);
  }
  MutexLock moving(moving_);
  Known known;
  {
    MutexLock lock(mutex_);
    if (auto node = known_.extract(*name)) {
      known = std::move(node.mapped());
    }
  }
  if (!known.is_cold) {
    return base().Delete(path);
  }
  known.entry->cold()->DeleteTail();
  return {};
}

Result<std::vector<std::string>> TieredFiles::List(const std::string& directory) {
  if (directory != setup_.directory) {
    return base().List(directory);
  }
  MutexLock moving(moving_);
  FIRN_TRY_ASSIGN(std::vector<std::string> names, base().List(directory));
  for (const std::shared_ptr<Entry>& entry : ColdEntries()) {
    names.push_back(entry->cold()->file().name);
  }
  std::ranges::sort(names);
  names.erase(std::ranges::unique(names).begin(), names.end());
  return names;
}

}  // namespace firn
