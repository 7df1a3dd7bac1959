// SPDX-License-Identifier: Apache-2.0
//
// A shared file that another process may delete. Its owner knows what a failed read means.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <utility>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

class ExplainedFile final : public ReadableFile {
 public:
  ExplainedFile(std::shared_ptr<ReadableFile> base, std::function<Error(Error)> explain)
      : base_(std::move(base)), explain_(std::move(explain)) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    return Explained(base_->Read(offset, out));
  }
  Result<std::uint64_t> Size() const override { return Explained(base_->Size()); }
  Result<std::uint64_t> NextData(std::uint64_t offset) const override {
    return Explained(base_->NextData(offset));
  }
  void WillRead(std::uint64_t offset, std::uint64_t length) const override {
    base_->WillRead(offset, length);
  }
  bool TryRead(std::uint64_t offset, std::span<char> out) const override {
    return base_->TryRead(offset, out);
  }

 private:
  template <typename T>
  Result<T> Explained(Result<T> result) const {
    return result ? std::move(result) : explain_(std::move(result).error());
  }

  const std::shared_ptr<ReadableFile> base_;
  const std::function<Error(Error)> explain_;
};

}  // namespace firn
