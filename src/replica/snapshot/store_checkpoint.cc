// SPDX-License-Identifier: Apache-2.0
#include "replica/snapshot/store_checkpoint.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "env/forwarding_file_system.h"

namespace firn {
namespace {

class SharedColdTable final : public ReadableFile {
 public:
  explicit SharedColdTable(std::shared_ptr<const ReadableFile> file) : file_(std::move(file)) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    return file_->Read(offset, out);
  }
  Result<std::uint64_t> Size() const override { return file_->Size(); }
  void WillRead(std::uint64_t offset, std::uint64_t length) const override {
    file_->WillRead(offset, length);
  }

 private:
  const std::shared_ptr<const ReadableFile> file_;
};

class FilesWithColdTables final : public ForwardingFileSystem {
 public:
  FilesWithColdTables(std::shared_ptr<FileSystem> files, std::string directory,
                      Engine::ColdTables cold)
      : ForwardingFileSystem(std::move(files)),
        directory_(std::move(directory)),
        cold_(std::move(cold)) {}

  Result<std::unique_ptr<ReadableFile>> OpenReadable(const std::string& path) override {
    const auto table = cold_.find(path.substr(path.rfind('/') + 1));
    if (table == cold_.end() || path != JoinPath(directory_, table->first)) {
      return base().OpenReadable(path);
    }
    return std::unique_ptr<ReadableFile>(std::make_unique<SharedColdTable>(table->second));
  }

  Result<std::vector<std::string>> List(const std::string& directory) override {
    FIRN_TRY_ASSIGN(std::vector<std::string> names, base().List(directory));
    if (directory == directory_) {
      for (const auto& [name, file] : cold_) {
        names.push_back(name);
      }
      std::ranges::sort(names);
    }
    return names;
  }

 private:
  const std::string directory_;
  const Engine::ColdTables cold_;
};

}  // namespace

Result<StoreCheckpoint> CheckpointStore(Engine& engine, const std::string& directory) {
  Engine::ColdTables cold;
  FIRN_TRY_ASSIGN(AppliedPoint applied, engine.Checkpoint(directory, &cold));
  return StoreCheckpoint{std::move(applied), std::make_shared<FilesWithColdTables>(
                                                 engine.files(), directory, std::move(cold))};
}

}  // namespace firn
