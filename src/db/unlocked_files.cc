// SPDX-License-Identifier: Apache-2.0
#include "db/unlocked_files.h"

#include <string>
#include <utility>

namespace firn {
namespace {

class ExplainedFile final : public ReadableFile {
 public:
  ExplainedFile(std::shared_ptr<const UnlockedFiles> state, std::shared_ptr<ReadableFile> base)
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
  bool TryRead(std::uint64_t offset, std::span<char> out) const override {
    return base_->TryRead(offset, out);
  }

 private:
  const std::shared_ptr<const UnlockedFiles> state_;
  const std::shared_ptr<ReadableFile> base_;
};

}  // namespace

Result<std::unique_ptr<ReadableFile>> UnlockedFiles::OpenReadable(const std::string& path) {
  if (const auto pinned = pinned_.find(path); pinned != pinned_.end()) {
    return std::unique_ptr<ReadableFile>(
        std::make_unique<ExplainedFile>(shared_from_this(), pinned->second));
  }
  Result<std::unique_ptr<ReadableFile>> file = base().OpenReadable(path);
  if (!file) {
    return Explain(std::move(file).error());
  }
  return std::unique_ptr<ReadableFile>(
      std::make_unique<ExplainedFile>(shared_from_this(), *std::move(file)));
}

}  // namespace firn
