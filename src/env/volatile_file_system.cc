// SPDX-License-Identifier: Apache-2.0
#include "env/volatile_file_system.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.h"

namespace firn {
namespace {

Error Missing(const std::string& path) { return {ErrorCode::kNotFound, path + ": no such file"}; }

Error NoLogs(const std::string& path) {
  return {ErrorCode::kUnsupported, path + ": there are no logs in memory"};
}

}  // namespace

// Stores a file in chunks that never move as it grows.
class VolatileFileSystem::Content {
 public:
  std::size_t Read(std::uint64_t offset, std::span<char> out) const {
    MutexLock lock(mutex_);
    const std::uint64_t end = std::min<std::uint64_t>(size_, offset + out.size());
    std::size_t done = 0;
    while (offset + done < end) {
      const std::uint64_t at = offset + done;
      const auto bytes =
          static_cast<std::size_t>(std::min(end - at, kPieceBytes - at % kPieceBytes));
      std::memcpy(out.data() + done, pieces_[at / kPieceBytes].get() + at % kPieceBytes, bytes);
      done += bytes;
    }
    return done;
  }

  void Write(std::uint64_t offset, std::string_view bytes) {
    MutexLock lock(mutex_);
    size_ = std::max<std::uint64_t>(size_, offset + bytes.size());
    while (pieces_.size() * kPieceBytes < size_) {
      pieces_.push_back(std::make_unique<char[]>(kPieceBytes));
    }
    while (!bytes.empty()) {
      const std::size_t room = kPieceBytes - offset % kPieceBytes;
      const std::string_view part = bytes.substr(0, room);
      part.copy(pieces_[offset / kPieceBytes].get() + offset % kPieceBytes, part.size());
      offset += part.size();
      bytes.remove_prefix(part.size());
    }
  }
  void Append(std::string_view bytes) { Write(size(), bytes); }

  std::uint64_t size() const {
    MutexLock lock(mutex_);
    return size_;
  }

 private:
  static constexpr std::uint64_t kPieceBytes = std::uint64_t{64} << 10;

  mutable Mutex mutex_;
  std::uint64_t size_ FIRN_GUARDED_BY(mutex_) = 0;
  std::vector<std::unique_ptr<char[]>> pieces_ FIRN_GUARDED_BY(mutex_);
};

class VolatileFileSystem::Reader final : public ReadableFile {
 public:
  explicit Reader(ContentPointer content) : content_(std::move(content)) {}
  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    return content_->Read(offset, out);
  }
  Result<std::uint64_t> Size() const override { return content_->size(); }

 private:
  const ContentPointer content_;
};

class VolatileFileSystem::Writer final : public AppendableFile {
 public:
  explicit Writer(ContentPointer content) : content_(std::move(content)) {}
  Result<void> Append(std::string_view bytes) override {
    content_->Append(bytes);
    return {};
  }
  Result<void> Sync() override { return {}; }
  Result<void> Close() override { return {}; }

 private:
  const ContentPointer content_;
};

class VolatileFileSystem::Slots final : public SlottedFile {
 public:
  explicit Slots(ContentPointer content) : content_(std::move(content)) {}
  Result<void> Write(std::uint64_t offset, std::string_view bytes) override {
    content_->Write(offset, bytes);
    return {};
  }
  Result<void> Sync() override { return {}; }

 private:
  const ContentPointer content_;
};

Result<VolatileFileSystem::ContentPointer> VolatileFileSystem::Create(const std::string& path) {
  MutexLock lock(mutex_);
  const auto [entry, is_new] = files_.try_emplace(path, std::make_shared<Content>());
  if (!is_new) {
    return Error{ErrorCode::kAlreadyExists, path + ": there is a file of this name"};
  }
  return entry->second;
}

Result<std::unique_ptr<ReadableFile>> VolatileFileSystem::OpenReadable(const std::string& path) {
  MutexLock lock(mutex_);
  const auto found = files_.find(path);
  if (found == files_.end()) {
    return Missing(path);
  }
  return std::unique_ptr<ReadableFile>(std::make_unique<Reader>(found->second));
}

Result<std::unique_ptr<AppendableFile>> VolatileFileSystem::CreateAppendable(
    const std::string& path) {
  FIRN_TRY_ASSIGN(ContentPointer content, Create(path));
  return std::unique_ptr<AppendableFile>(std::make_unique<Writer>(std::move(content)));
}

Result<std::unique_ptr<SlottedFile>> VolatileFileSystem::OpenSlotted(const std::string& path) {
  MutexLock lock(mutex_);
  ContentPointer& content = files_[path];
  if (content == nullptr) {
    content = std::make_shared<Content>();
  }
  return std::unique_ptr<SlottedFile>(std::make_unique<Slots>(content));
}

Result<std::unique_ptr<LogFile>> VolatileFileSystem::CreateLog(const std::string& path,
                                                               std::uint64_t, WalAppend) {
  return NoLogs(path);
}

Result<std::unique_ptr<LogFile>> VolatileFileSystem::RecycleLog(const std::string&,
                                                                const std::string& path,
                                                                std::uint64_t, WalAppend) {
  return NoLogs(path);
}

Result<void> VolatileFileSystem::Delete(const std::string& path) {
  MutexLock lock(mutex_);
  return files_.erase(path) > 0 ? Result<void>() : Missing(path);
}

Result<void> VolatileFileSystem::Link(const std::string& from, const std::string& to) {
  MutexLock lock(mutex_);
  const auto found = files_.find(from);
  if (found == files_.end()) {
    return Missing(from);
  }
  files_.emplace(to, found->second);
  return {};
}

Result<std::vector<std::string>> VolatileFileSystem::List(const std::string& directory) {
  const std::string prefix = directory + "/";
  MutexLock lock(mutex_);
  if (!directories_.contains(directory)) {
    return Missing(directory);
  }
  std::vector<std::string> names;
  for (auto file = files_.lower_bound(prefix);
       file != files_.end() && file->first.starts_with(prefix); ++file) {
    names.push_back(file->first.substr(prefix.size()));
  }
  return names;
}

Result<void> VolatileFileSystem::CreateDirectory(const std::string& path) {
  MutexLock lock(mutex_);
  directories_.insert(path);
  return {};
}

Result<void> VolatileFileSystem::DeleteDirectory(const std::string& path) {
  MutexLock lock(mutex_);
  return directories_.erase(path) > 0 ? Result<void>() : Missing(path);
}

Result<void> VolatileFileSystem::SyncDirectory(const std::string&) { return {}; }

Result<std::unique_ptr<FileLock>> VolatileFileSystem::Lock(const std::string& path) {
  FIRN_TRY(OpenSlotted(path));
  return std::make_unique<FileLock>();  // No other handle can reach these files.
}

Result<bool> VolatileFileSystem::IsLocked(const std::string&) { return false; }

// Effectively unlimited: memory limits apply to the process, not to these files.
Result<std::uint64_t> VolatileFileSystem::FreeBytes(const std::string&) {
  return std::uint64_t{1} << 50;
}

}  // namespace firn
