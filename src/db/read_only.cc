// SPDX-License-Identifier: Apache-2.0
//
// A writer locks the directory before it changes anything, and its opening always writes SUPER. So
// nothing was changed up to a moment at which nobody holds the lock and SUPER is as it was: what
// has been read until then is one state of the database.
#include "db/read_only.h"

#include <map>
#include <optional>
#include <utility>

#include "base/check.h"
#include "db/directory_listing.h"
#include "db/directory_lock.h"
#include "db/open.h"
#include "db/version/manifest.h"

namespace firn {
namespace {

// Whether a database is as it was when this was made. Thread-safe.
class Unchanged {
 public:
  Unchanged(std::shared_ptr<FileSystem> files, std::string directory)
      : files_(std::move(files)), directory_(std::move(directory)), super_(Super()) {}

  FileSystem& files() const { return *files_; }

  // kBusy when it is not, or is about to change.
  Result<void> Check() const {
    FIRN_TRY_ASSIGN(const bool has_writer, IsBeingWritten(*files_, directory_));
    if (has_writer) {
      return Error{ErrorCode::kBusy, directory_ + ": being written by " +
                                         DescribeHolder(files_.get(), directory_) +
                                         ": have it make a checkpoint and open that"};
    }
    if (Super() != super_) {
      return Error{ErrorCode::kBusy,
                   directory_ + ": was written to since it was opened read-only: open it again"};
    }
    return {};
  }

  // What to say of a failure: files that are missing are nobody's fault if there was a writer.
  Error Explain(Error error) const {
    if (error.code == ErrorCode::kNotFound) {
      if (Result<void> unchanged = Check(); !unchanged) {
        return std::move(unchanged).error();
      }
    }
    return error;
  }

 private:
  // Nothing when it cannot be read.
  std::optional<std::string> Super() const {
    Result<std::string> content = ReadWholeFile(*files_, JoinPath(directory_, kSuperFileName));
    return content ? std::optional(*std::move(content)) : std::nullopt;
  }

  const std::shared_ptr<FileSystem> files_;
  const std::string directory_;
  const std::optional<std::string> super_;
};

class ExplainedFile final : public ReadableFile {
 public:
  ExplainedFile(std::shared_ptr<const Unchanged> state, std::shared_ptr<ReadableFile> base)
      : state_(std::move(state)), base_(std::move(base)) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    Result<std::size_t> read = base_->Read(offset, out);
    return read ? std::move(read) : state_->Explain(std::move(read).error());
  }
  Result<std::uint64_t> Size() const override { return base_->Size(); }
  Result<std::uint64_t> NextData(std::uint64_t offset) const override {
    return base_->NextData(offset);
  }
  void WillRead(std::uint64_t offset, std::uint64_t length) const override {
    base_->WillRead(offset, length);
  }

 private:
  const std::shared_ptr<const Unchanged> state_;
  const std::shared_ptr<ReadableFile> base_;
};

// The files of a database that somebody else may begin to write.
class FilesToRead final : public FileSystem {
 public:
  // Opens the tables at once, so that they stay readable after a writer has deleted them.
  FilesToRead(std::shared_ptr<const Unchanged> state, const std::string& directory)
      : state_(std::move(state)) {
    constexpr std::size_t kPinnedTablesMax = 1024;
    DirectoryListing listing = ListDirectory(base(), directory).value_or(DirectoryListing{});
    listing.tables.resize(std::min(listing.tables.size(), kPinnedTablesMax));
    for (const TableName& table : listing.tables) {
      const std::string path = JoinPath(directory, Describe(table));
      if (auto file = base().OpenReadable(path)) {
        pinned_.emplace(path, *std::move(file));
      }
    }
  }

  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override {
    if (const auto pinned = pinned_.find(path); pinned != pinned_.end()) {
      return std::unique_ptr<ReadableFile>(std::make_unique<ExplainedFile>(state_, pinned->second));
    }
    Result<std::unique_ptr<ReadableFile>> file = base().OpenReadable(path);
    if (!file) {
      return state_->Explain(std::move(file).error());
    }
    return std::unique_ptr<ReadableFile>(std::make_unique<ExplainedFile>(state_, *std::move(file)));
  }
  Result<std::vector<std::string>> List(const std::string& directory) override {
    return base().List(directory);
  }
  Result<bool> IsLocked(const std::string& path) override { return base().IsLocked(path); }
  std::string WholeName(const std::string& directory) override {
    return base().WholeName(directory);
  }
  Result<std::uint64_t> FreeBytes(const std::string& path) override {
    return base().FreeBytes(path);
  }

  // A checkpoint of what is read may be written elsewhere.
  Result<std::unique_ptr<AppendableFile>> CreateAppendable(const std::string& path) override {
    return base().CreateAppendable(path);
  }
  Result<std::unique_ptr<SlottedFile>> OpenSlotted(const std::string& path) override {
    return base().OpenSlotted(path);
  }
  Result<std::unique_ptr<LogFile>> CreateLog(const std::string& path, std::uint64_t capacity,
                                             WalAppend way) override {
    return base().CreateLog(path, capacity, way);
  }
  Result<std::unique_ptr<LogFile>> RecycleLog(const std::string& from, const std::string& path,
                                              std::uint64_t capacity, WalAppend way) override {
    return base().RecycleLog(from, path, capacity, way);
  }
  Result<void> Delete(const std::string& path) override { return base().Delete(path); }
  Result<void> Link(const std::string& from, const std::string& to) override {
    return base().Link(from, to);
  }
  Result<void> CreateDirectory(const std::string& path) override {
    return base().CreateDirectory(path);
  }
  Result<void> DeleteDirectory(const std::string& path) override {
    return base().DeleteDirectory(path);
  }
  Result<void> SyncDirectory(const std::string& path) override {
    return base().SyncDirectory(path);
  }
  Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override {
    return base().Lock(path);
  }

 private:
  FileSystem& base() const { return state_->files(); }

  const std::shared_ptr<const Unchanged> state_;
  std::map<std::string, std::shared_ptr<ReadableFile>> pinned_;
};

}  // namespace

Result<std::shared_ptr<Engine>> OpenReadOnly(Environment environment, const std::string& directory,
                                             const Options& options) {
  const auto state = std::make_shared<const Unchanged>(environment.files, directory);
  FIRN_TRY(state->Check());
  environment.files = std::make_shared<FilesToRead>(state, directory);
  Result<std::shared_ptr<Engine>> engine = Recover(std::move(environment), directory, options);
  FIRN_TRY(state->Check());  // Before any error: it may be the writer's doing.
  return engine;
}

}  // namespace firn
