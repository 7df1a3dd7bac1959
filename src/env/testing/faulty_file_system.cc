// SPDX-License-Identifier: Apache-2.0
#include "env/testing/faulty_file_system.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "env/testing/memory_file_system.h"
#include "env/timer_scope.h"

namespace firn {

std::string_view Name(OperationKind kind) {
  static constexpr std::array<std::string_view, kOperationKinds> kNames = {
      "open",  "create",         "allocate", "read", "write",  "lend", "commit", "sync",
      "close", "sync directory", "delete",   "link", "rename", "list", "lock"};
  return kNames[static_cast<std::size_t>(kind)];
}

// The faults, limits and counters that a file system shares with its open files.
struct FaultInjector {
  // Runs the hook, counts the operation and fails if a fault fires. If that fault is a torn write,
  // calls `write_half` first.
  Result<void> Before(OperationKind kind, const std::string& path,
                      const std::function<Result<void>()>& write_half = nullptr) {
    TimerScope::CheckOutside();
    if (const auto observe = CopyHook()) {
      observe({kind, path});
    }
    const std::optional<Fault> fault = Match(kind, path);
    if (!fault) {
      return {};
    }
    if (fault->drops_unsynced && memory != nullptr) {
      memory->DropUnsynced(path);
    }
    if (fault->half_done && write_half) {
      FIRN_TRY(write_half());
    }
    return Error{fault->code, std::string(Name(kind)) + " " + path + ": planted fault"};
  }

  std::function<void(const Operation&)> CopyHook() {
    MutexLock lock(mutex);
    return hook;
  }

  bool InterceptsReads() {
    MutexLock lock(mutex);
    return hook != nullptr || std::ranges::any_of(faults, [](const auto& planted) {
             return planted.first.kind == OperationKind::kRead;
           });
  }

  std::optional<Fault> Match(OperationKind kind, const std::string& path) {
    MutexLock lock(mutex);
    ++counts[static_cast<std::size_t>(kind)];
    std::optional<Fault> hit;
    for (auto& [fault, matches] : faults) {
      if (fault.kind == kind && path.find(fault.name_part, path.rfind('/') + 1) != path.npos) {
        ++matches;
        if (matches == fault.nth || (fault.for_ever && matches > fault.nth)) {
          hit = fault;
        }
      }
    }
    faults_hit += hit ? 1 : 0;
    return hit;
  }

  Result<void> Charge(const std::string& path, std::uint64_t bytes) {
    MutexLock lock(mutex);
    if (quota && used + bytes > *quota) {
      ++faults_hit;
      return Error{ErrorCode::kNoSpace,
                   "write " + path + ": quota of " + std::to_string(*quota) + " bytes exceeded"};
    }
    std::shared_ptr<std::uint64_t>& charge = charges[path];
    if (charge == nullptr) {
      charge = std::make_shared<std::uint64_t>(0);
    }
    *charge += bytes;
    used += bytes;
    return {};
  }

  void Refund(const std::string& path) {
    MutexLock lock(mutex);
    const auto found = charges.find(path);
    if (found == charges.end()) {
      return;
    }
    if (found->second.use_count() == 1) {
      used -= *found->second;
    }
    charges.erase(found);
  }

  std::shared_ptr<MemoryFileSystem> memory;  // The base, if it is one.
  Mutex mutex;
  std::function<void(const Operation&)> hook FIRN_GUARDED_BY(mutex);
  std::vector<std::pair<Fault, std::uint64_t>> faults FIRN_GUARDED_BY(mutex);  // With match counts.
  std::array<std::uint64_t, kOperationKinds> counts FIRN_GUARDED_BY(mutex){};
  std::uint64_t faults_hit FIRN_GUARDED_BY(mutex) = 0;
  std::optional<std::uint64_t> quota FIRN_GUARDED_BY(mutex);
  std::uint64_t used FIRN_GUARDED_BY(mutex) = 0;
  // Hard links share one charge, which is released when the last link is deleted.
  std::map<std::string, std::shared_ptr<std::uint64_t>> charges FIRN_GUARDED_BY(mutex);
  std::optional<std::size_t> open_limit FIRN_GUARDED_BY(mutex);
  std::size_t open_files FIRN_GUARDED_BY(mutex) = 0;
  std::atomic<std::uint64_t> bytes_read{0};
  std::atomic<std::uint64_t> bytes_appended{0};
  SimulatedPageCache page_cache;
};

namespace {

// Wraps an open file, which counts against the open limit until destroyed.
template <typename File>
struct Faulty : File {
  ~Faulty() override {
    MutexLock lock(injector->mutex);
    --injector->open_files;
  }

  std::shared_ptr<FaultInjector> injector;
  std::string path;
  std::unique_ptr<File> base;
};

// Reports the operation and checks the open limit, then wraps the file that `open` returns.
template <typename Wrapper, typename Open>
auto OpenWrapped(const std::shared_ptr<FaultInjector>& injector, OperationKind kind,
                 const std::string& path, Open open) -> decltype(open()) {
  FIRN_TRY(injector->Before(kind, path));
  {
    MutexLock lock(injector->mutex);
    if (injector->open_limit && injector->open_files >= *injector->open_limit) {
      ++injector->faults_hit;
      return Error{ErrorCode::kNoSpace,
                   std::string(Name(kind)) + " " + path + ": too many open files"};
    }
    ++injector->open_files;
  }
  auto file = std::make_unique<Wrapper>();
  file->injector = injector;
  file->path = path;
  FIRN_TRY_ASSIGN(file->base, open());
  return {std::move(file)};
}

struct FaultyReadable final : Faulty<ReadableFile> {
  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    FIRN_TRY(injector->Before(OperationKind::kRead, path));
    FIRN_TRY_ASSIGN(const std::size_t bytes, base->Read(offset, out));
    injector->bytes_read += bytes;
    injector->page_cache.Read(pages, offset, bytes);
    return bytes;
  }
  void WillRead(std::uint64_t offset, std::uint64_t length) const override {
    const std::uint64_t size = base->Size().value_or(0);
    injector->page_cache.Hint(pages, offset, std::min(length, size - std::min(size, offset)));
  }
  bool TryRead(std::uint64_t offset, std::span<char> out) const override {
    if (!injector->InterceptsReads() && injector->page_cache.Holds(pages, offset, out.size())) {
      return ReadableFile::TryRead(offset, out);
    }
    WillRead(offset, out.size());
    return false;
  }
  Result<std::uint64_t> Size() const override {
    FIRN_TRY(injector->Before(OperationKind::kRead, path));
    return base->Size();
  }
  Result<std::uint64_t> NextData(std::uint64_t offset) const override {
    FIRN_TRY(injector->Before(OperationKind::kRead, path));
    return base->NextData(offset);
  }
  Result<std::uint64_t> FindMark(MarkRange range) const override { return base->FindMark(range); }

  mutable SimulatedPageCache::Pages pages;
};

struct FaultyAppendable final : Faulty<AppendableFile> {
  Result<void> Append(std::string_view bytes) override {
    FIRN_TRY(status);
    FIRN_TRY(status = injector->Before(OperationKind::kWrite, path, [&]() -> Result<void> {
      const Result<void> appended = base->Append(bytes.substr(0, bytes.size() / 2));
      return appended ? base->Close() : appended;  // Closing flushes the partial write.
    }));
    FIRN_TRY(status = injector->Charge(path, bytes.size()));
    injector->bytes_appended += bytes.size();
    return base->Append(bytes);
  }
  Result<void> Sync() override {
    status = status ? injector->Before(OperationKind::kSync, path) : status;
    return status ? base->Sync() : status;
  }
  Result<void> Close() override {
    status = status ? injector->Before(OperationKind::kClose, path) : status;
    return status ? base->Close() : status;
  }

  Result<void> status;  // The first injected error is sticky.
};

struct FaultySlotted final : Faulty<SlottedFile> {
  Result<void> Write(std::uint64_t offset, std::string_view bytes) override {
    const auto write_half = [&] { return base->Write(offset, bytes.substr(0, bytes.size() / 2)); };
    FIRN_TRY(injector->Before(OperationKind::kWrite, path, write_half));
    return base->Write(offset, bytes);
  }
  Result<void> Sync() override {
    FIRN_TRY(injector->Before(OperationKind::kSync, path));
    return base->Sync();
  }
};

struct FaultyLog final : Faulty<LogFile> {
  Result<std::span<char>> Lend(std::uint64_t offset, std::size_t length) override {
    FIRN_TRY(injector->Before(OperationKind::kLend, path));
    return base->Lend(offset, length);
  }
  Result<void> Commit(std::uint64_t offset, std::size_t length) override {
    FIRN_TRY(injector->Before(OperationKind::kCommit, path));
    return base->Commit(offset, length);
  }
  Result<void> Sync() override {
    FIRN_TRY(injector->Before(OperationKind::kSync, path));
    return base->Sync();
  }
  std::uint64_t capacity() const override { return base->capacity(); }
  void Prepare(std::uint64_t offset) override { base->Prepare(offset); }
  void SetMarks(MarkRange range, bool is_marked) override { base->SetMarks(range, is_marked); }
};

}  // namespace

FaultyFileSystem::FaultyFileSystem(std::shared_ptr<FileSystem> base)
    : base_(std::move(base)), injector_(std::make_shared<FaultInjector>()) {
  injector_->memory = std::dynamic_pointer_cast<MemoryFileSystem>(base_);
}

void FaultyFileSystem::Plant(Fault fault) {
  MutexLock lock(injector_->mutex);
  injector_->faults.emplace_back(std::move(fault), 0);
}
void FaultyFileSystem::ClearFaults() {
  MutexLock lock(injector_->mutex);
  injector_->faults.clear();
}
void FaultyFileSystem::SetQuota(std::optional<std::uint64_t> bytes) {
  MutexLock lock(injector_->mutex);
  injector_->quota = bytes;
}
void FaultyFileSystem::LeaveFree(const std::string& directory, std::uint64_t bytes) {
  SetQuota(std::nullopt);
  for (std::vector<std::string> paths{directory}; !paths.empty();) {
    const std::string path = std::move(paths.back());
    paths.pop_back();
    if (const auto file = base_->OpenReadable(path); file && path != directory) {
      injector_->Refund(path);
      injector_->Charge(path, (*file)->Size().value()).value();
      continue;
    }
    for (const std::string& name : base_->List(path).value_or(std::vector<std::string>())) {
      paths.push_back(JoinPath(path, name));
    }
  }
  MutexLock lock(injector_->mutex);
  injector_->quota = injector_->used + bytes;
}
void FaultyFileSystem::SetOpenLimit(std::optional<std::size_t> files) {
  MutexLock lock(injector_->mutex);
  injector_->open_limit = files;
}
void FaultyFileSystem::SetHook(std::function<void(const Operation&)> hook) {
  MutexLock lock(injector_->mutex);
  injector_->hook = std::move(hook);
}
std::uint64_t FaultyFileSystem::Count(OperationKind kind) const {
  MutexLock lock(injector_->mutex);
  return injector_->counts[static_cast<std::size_t>(kind)];
}
std::uint64_t FaultyFileSystem::faults_hit() const {
  MutexLock lock(injector_->mutex);
  return injector_->faults_hit;
}
std::uint64_t FaultyFileSystem::open_files() const {
  MutexLock lock(injector_->mutex);
  return injector_->open_files;
}
std::uint64_t FaultyFileSystem::bytes_read() const { return injector_->bytes_read; }
std::uint64_t FaultyFileSystem::bytes_appended() const { return injector_->bytes_appended; }
SimulatedPageCache& FaultyFileSystem::page_cache() { return injector_->page_cache; }

Result<std::unique_ptr<ReadableFile>> FaultyFileSystem::OpenReadable(const std::string& path) {
  return OpenWrapped<FaultyReadable>(injector_, OperationKind::kOpen, path,
                                     [&] { return base_->OpenReadable(path); });
}

Result<std::unique_ptr<AppendableFile>> FaultyFileSystem::CreateAppendable(
    const std::string& path) {
  return OpenWrapped<FaultyAppendable>(injector_, OperationKind::kCreate, path,
                                       [&] { return base_->CreateAppendable(path); });
}

Result<std::unique_ptr<SlottedFile>> FaultyFileSystem::OpenSlotted(const std::string& path) {
  return OpenWrapped<FaultySlotted>(injector_, OperationKind::kOpen, path,
                                    [&] { return base_->OpenSlotted(path); });
}

Result<std::unique_ptr<FileLock>> FaultyFileSystem::Lock(const std::string& path) {
  return OpenWrapped<Faulty<FileLock>>(injector_, OperationKind::kLock, path,
                                       [&] { return base_->Lock(path); });
}

Result<std::unique_ptr<LogFile>> FaultyFileSystem::CreateLog(const std::string& path,
                                                             std::uint64_t capacity,
                                                             WalAppend mode) {
  const auto create = [&]() -> Result<std::unique_ptr<LogFile>> {
    FIRN_TRY(injector_->Charge(path, capacity));
    auto file = base_->CreateLog(path, capacity, mode);
    if (!file) {
      injector_->Refund(path);
    }
    return file;
  };
  return OpenWrapped<FaultyLog>(injector_, OperationKind::kAllocate, path, create);
}

Result<std::unique_ptr<LogFile>> FaultyFileSystem::RecycleLog(const std::string& from,
                                                              const std::string& path,
                                                              std::uint64_t capacity,
                                                              WalAppend mode) {
  FIRN_TRY(injector_->Before(OperationKind::kRename, path));
  const auto recycle = [&]() -> Result<std::unique_ptr<LogFile>> {
    injector_->Refund(from);
    FIRN_TRY(injector_->Charge(path, capacity));
    return base_->RecycleLog(from, path, capacity, mode);
  };
  return OpenWrapped<FaultyLog>(injector_, OperationKind::kAllocate, path, recycle);
}

Result<void> FaultyFileSystem::Delete(const std::string& path) {
  FIRN_TRY(injector_->Before(OperationKind::kDelete, path));
  FIRN_TRY(base_->Delete(path));
  injector_->Refund(path);
  return {};
}

Result<void> FaultyFileSystem::Link(const std::string& from, const std::string& to) {
  FIRN_TRY(injector_->Before(OperationKind::kLink, to));
  FIRN_TRY(base_->Link(from, to));
  MutexLock lock(injector_->mutex);
  if (const auto found = injector_->charges.find(from); found != injector_->charges.end()) {
    injector_->charges[to] = found->second;
  }
  return {};
}

Result<std::vector<std::string>> FaultyFileSystem::List(const std::string& directory) {
  FIRN_TRY(injector_->Before(OperationKind::kList, directory));
  return base_->List(directory);
}

Result<void> FaultyFileSystem::CreateDirectory(const std::string& path) {
  FIRN_TRY(injector_->Before(OperationKind::kCreate, path));
  return base_->CreateDirectory(path);
}

Result<void> FaultyFileSystem::DeleteDirectory(const std::string& path) {
  FIRN_TRY(injector_->Before(OperationKind::kDelete, path));
  return base_->DeleteDirectory(path);
}

Result<void> FaultyFileSystem::SyncDirectory(const std::string& path) {
  FIRN_TRY(injector_->Before(OperationKind::kSyncDirectory, path));
  return base_->SyncDirectory(path);
}

Result<std::uint64_t> FaultyFileSystem::FreeBytes(const std::string& path) {
  TimerScope::CheckOutside();
  FIRN_TRY_ASSIGN(const std::uint64_t bytes, base_->FreeBytes(path));
  MutexLock lock(injector_->mutex);
  const std::optional<std::uint64_t> quota = injector_->quota;
  return quota ? std::min(bytes, *quota - std::min(injector_->used, *quota)) : bytes;
}

}  // namespace firn
