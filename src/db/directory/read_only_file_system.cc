// SPDX-License-Identifier: Apache-2.0
#include "db/directory/read_only_file_system.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {

namespace {

// Device read errors affect whole sectors of at least this size.
constexpr std::uint64_t kRetriedPieceBytes = 4096;

class ZeroFillingFile final : public ReadableFile {
 public:
  explicit ZeroFillingFile(std::unique_ptr<ReadableFile> file) : file_(std::move(file)) {}

  Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    Result<std::size_t> got = file_->Read(offset, out);
    return got || got.error().code != ErrorCode::kIo ? got : ReadPieces(offset, out);
  }
  Result<std::uint64_t> Size() const override { return file_->Size(); }
  Result<std::uint64_t> NextData(std::uint64_t offset) const override {
    return file_->NextData(offset);
  }
  void WillRead(std::uint64_t offset, std::uint64_t length) const override {
    file_->WillRead(offset, length);
  }
  bool TryRead(std::uint64_t offset, std::span<char> out) const override {
    return file_->TryRead(offset, out);
  }

 private:
  Result<std::size_t> ReadPieces(std::uint64_t offset, std::span<char> out) const {
    FIRN_TRY_ASSIGN(const std::uint64_t size, file_->Size());
    const auto length = static_cast<std::size_t>(
        std::min<std::uint64_t>(out.size(), size - std::min(size, offset)));
    for (std::size_t done = 0; done < length;) {
      const std::uint64_t at = offset + done;
      const std::span<char> piece = out.subspan(
          done, std::min<std::size_t>(kRetriedPieceBytes - at % kRetriedPieceBytes, length - done));
      const Result<std::size_t> got = file_->Read(at, piece);
      if (!got && got.error().code != ErrorCode::kIo) {
        return got.error();
      }
      std::ranges::fill(piece.subspan(got ? *got : 0), '\0');
      done += piece.size();
    }
    return length;
  }

  const std::unique_ptr<ReadableFile> file_;
};

}  // namespace

Result<std::unique_ptr<ReadableFile>> OriginalFiles::OpenReadable(const std::string& path) {
  FIRN_TRY_ASSIGN(std::unique_ptr<ReadableFile> file, base().OpenReadable(path));
  return std::unique_ptr<ReadableFile>(std::make_unique<ZeroFillingFile>(std::move(file)));
}

}  // namespace firn
