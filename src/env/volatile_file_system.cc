// SPDX-License-Identifier: Apache-2.0
#include "env/volatile_file_system.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.h"

namespace firn {
namespace {

class VolatileHandle final : public ReadableFile, public AppendableFile, public SlottedFile {
 public:
  explicit VolatileHandle(std::shared_ptr<VolatileFile> file) : file_(std::move(file)) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    MutexLock lock(file_->mutex());
    return file_->Read(offset, out);
  }
  Result<std::uint64_t> Size() const override {
    MutexLock lock(file_->mutex());
    return file_->size();
  }
  Result<std::uint64_t> NextData(std::uint64_t offset) const override {
    MutexLock lock(file_->mutex());
    return file_->NextData(offset);
  }
  Result<void> Write(std::uint64_t offset, std::string_view bytes) override {
    MutexLock lock(file_->mutex());
    file_->Write(offset, bytes);
    return {};
  }
  Result<void> Append(std::string_view bytes) override {
    MutexLock lock(file_->mutex());
    file_->Append(bytes);
    return {};
  }
  Result<void> Sync() override {
    MutexLock lock(file_->mutex());
    file_->Sync();
    return {};
  }
  Result<void> Close() override {
    MutexLock lock(file_->mutex());
    file_->Close();
    return {};
  }

 private:
  const std::shared_ptr<VolatileFile> file_;
};

struct VolatileLock final : FileLock {
  const std::shared_ptr<void> token = std::make_shared<char>();
};

}  // namespace

std::size_t VolatileFile::Read(std::uint64_t offset, std::span<char> out) const {
  const std::size_t count = std::min<std::uint64_t>(out.size(), size_ - std::min(offset, size_));
  for (std::size_t done = 0; done < count;) {
    const std::size_t chunk = (offset + done) >> log2_chunk_bytes_;
    const std::size_t at = (offset + done) & (chunk_bytes() - 1);
    const std::size_t bytes = std::min(count - done, chunk_bytes() - at);
    if (chunk < chunks_.size() && chunks_[chunk] != nullptr) {
      std::memcpy(out.data() + done, chunks_[chunk].get() + at, bytes);
    } else {
      std::memset(out.data() + done, 0, bytes);
    }
    done += bytes;
  }
  return count;
}

std::span<char> VolatileFile::MemoryAt(std::uint64_t offset) {
  const std::size_t chunk = offset >> log2_chunk_bytes_;
  chunks_.resize(std::max(chunks_.size(), chunk + 1));
  if (chunks_[chunk] == nullptr) {
    chunks_[chunk] = std::make_unique<char[]>(chunk_bytes());
  }
  return std::span(chunks_[chunk].get(), chunk_bytes()).subspan(offset & (chunk_bytes() - 1));
}

void VolatileFile::Write(std::uint64_t offset, std::string_view bytes) {
  for (std::size_t done = 0; done < bytes.size();) {
    const std::span<char> memory = MemoryAt(offset + done);
    done += bytes.copy(memory.data(), memory.size(), done);
    size_ = std::max<std::uint64_t>(size_, offset + done);
  }
}

std::string VolatileFileSystem::ParentOf(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  return slash == std::string::npos ? "." : path.substr(0, std::max<std::size_t>(slash, 1));
}

Error VolatileFileSystem::NotFound(const std::string& operation, const std::string& path) {
  return {ErrorCode::kNotFound, operation + " " + path + ": no such file or directory"};
}

// Each file has its own mutex, so that reads of different tables do not contend.
VolatileFileSystem::FilePointer VolatileFileSystem::NewFile() const {
  constexpr unsigned kLog2ChunkBytes = 16;
  return std::make_shared<VolatileFile>(std::make_shared<Mutex>(), kLog2ChunkBytes);
}

Result<void> VolatileFileSystem::SetEntry(const std::string& path, FilePointer file) {
  if (file == nullptr) {
    files_.erase(path);
  } else {
    files_[path] = std::move(file);
  }
  return {};
}

Result<VolatileFileSystem::FilePointer> VolatileFileSystem::Find(const std::string& operation,
                                                                 const std::string& path) const {
  const auto found = files_.find(path);
  return found == files_.end() ? NotFound(operation, path) : Result<FilePointer>(found->second);
}

Result<void> VolatileFileSystem::CheckUnused(const std::string& path) const {
  if (files_.contains(path) || directories_.contains(path)) {
    return Error{ErrorCode::kAlreadyExists, "create " + path + ": file exists"};
  }
  return {};
}

Result<VolatileFileSystem::FilePointer> VolatileFileSystem::AddFile(const std::string& path,
                                                                    FilePointer file) {
  FIRN_TRY(CheckUnused(path));
  FIRN_TRY(SetEntry(path, file));
  return file;
}

Result<std::unique_ptr<ReadableFile>> VolatileFileSystem::OpenReadable(const std::string& path) {
  MutexLock lock(*mutex_);
  FIRN_TRY_ASSIGN(FilePointer file, Find("open", path));
  return {std::make_unique<VolatileHandle>(std::move(file))};
}

Result<std::unique_ptr<AppendableFile>> VolatileFileSystem::CreateAppendable(
    const std::string& path) {
  MutexLock lock(*mutex_);
  FIRN_TRY_ASSIGN(FilePointer file, AddFile(path, NewFile()));
  return {std::make_unique<VolatileHandle>(std::move(file))};
}

Result<std::unique_ptr<SlottedFile>> VolatileFileSystem::OpenSlotted(const std::string& path) {
  MutexLock lock(*mutex_);
  if (!files_.contains(path)) {
    FIRN_TRY(AddFile(path, NewFile()));
  }
  return {std::make_unique<VolatileHandle>(files_[path])};
}

Result<std::unique_ptr<LogFile>> VolatileFileSystem::CreateLog(const std::string& path,
                                                               std::uint64_t, WalAppend) {
  return Error{ErrorCode::kUnsupported, "create " + path + ": in-memory databases have no log"};
}

Result<std::unique_ptr<LogFile>> VolatileFileSystem::RecycleLog(const std::string&,
                                                                const std::string& path,
                                                                std::uint64_t capacity,
                                                                WalAppend mode) {
  return CreateLog(path, capacity, mode);
}

Result<void> VolatileFileSystem::Delete(const std::string& path) {
  MutexLock lock(*mutex_);
  return files_.contains(path) ? SetEntry(path, nullptr) : NotFound("delete", path);
}

Result<void> VolatileFileSystem::Link(const std::string& from, const std::string& to) {
  MutexLock lock(*mutex_);
  FIRN_TRY_ASSIGN(FilePointer file, Find("link", from));
  FIRN_TRY(AddFile(to, std::move(file)));
  return {};
}

std::vector<std::string> VolatileFileSystem::NamesIn(const std::string& directory) const {
  const std::string parent = directory.empty() ? "/" : directory;  // JoinPath("", "a") is "/a".
  std::vector<std::string> names;
  const auto add = [&](const std::string& path) {
    if (path != directory && ParentOf(path) == parent) {
      names.push_back(path.substr(path.rfind('/') + 1));
    }
  };
  std::ranges::for_each(files_, add, &Files::value_type::first);
  std::ranges::for_each(directories_, add);
  std::ranges::sort(names);
  return names;
}

Result<std::vector<std::string>> VolatileFileSystem::List(const std::string& directory) {
  MutexLock lock(*mutex_);
  if (!directories_.contains(directory)) {
    return NotFound("list", directory);
  }
  return NamesIn(directory);
}

Result<void> VolatileFileSystem::CreateDirectory(const std::string& path) {
  MutexLock lock(*mutex_);
  FIRN_TRY(CheckUnused(path));
  directories_.insert(path);
  return {};
}

Result<void> VolatileFileSystem::DeleteDirectory(const std::string& path) {
  MutexLock lock(*mutex_);
  if (!NamesIn(path).empty()) {
    return Error{ErrorCode::kIo, "delete directory " + path + ": directory not empty"};
  }
  return directories_.erase(path) > 0 ? Result<void>() : NotFound("delete directory", path);
}

Result<std::unique_ptr<FileLock>> VolatileFileSystem::Lock(const std::string& path) {
  FIRN_TRY(OpenSlotted(path));
  MutexLock lock(*mutex_);
  if (!locks_[path].expired()) {
    return Error{ErrorCode::kBusy, "lock " + path + ": held by another handle or process"};
  }
  auto held = std::make_unique<VolatileLock>();
  locks_[path] = held->token;
  return {std::move(held)};
}

Result<bool> VolatileFileSystem::IsLocked(const std::string& path) {
  MutexLock lock(*mutex_);
  return !locks_[path].expired();
}

Result<std::uint64_t> VolatileFileSystem::FreeBytes(const std::string&) {
  MutexLock lock(*mutex_);
  return free_bytes_;
}

}  // namespace firn
