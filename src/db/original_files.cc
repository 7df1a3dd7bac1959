// SPDX-License-Identifier: Apache-2.0
#include "db/original_files.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace firn {
namespace {

// What devices refuse comes in sectors of this size at least.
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

Error Refused(const std::string& path) {
  return {ErrorCode::kUnsupported, path + ": the original of a repair is not to be changed"};
}

}  // namespace

Result<std::unique_ptr<ReadableFile>> OriginalFiles::OpenReadable(const std::string& path) {
  FIRN_TRY_ASSIGN(std::unique_ptr<ReadableFile> file, files_->OpenReadable(path));
  return std::unique_ptr<ReadableFile>(std::make_unique<ZeroFillingFile>(std::move(file)));
}

Result<std::unique_ptr<AppendableFile>> OriginalFiles::CreateAppendable(const std::string& path) {
  return Refused(path);
}
Result<std::unique_ptr<SlottedFile>> OriginalFiles::OpenSlotted(const std::string& path) {
  return Refused(path);
}
Result<std::unique_ptr<LogFile>> OriginalFiles::CreateLog(const std::string& path,
                                                          std::uint64_t /*capacity*/,
                                                          WalAppend /*way*/) {
  return Refused(path);
}
Result<std::unique_ptr<LogFile>> OriginalFiles::RecycleLog(const std::string& from,
                                                           const std::string& /*path*/,
                                                           std::uint64_t /*capacity*/,
                                                           WalAppend /*way*/) {
  return Refused(from);
}
Result<void> OriginalFiles::Delete(const std::string& path) { return Refused(path); }
Result<void> OriginalFiles::Link(const std::string& from, const std::string& /*to*/) {
  return Refused(from);
}
Result<void> OriginalFiles::CreateDirectory(const std::string& path) { return Refused(path); }
Result<void> OriginalFiles::DeleteDirectory(const std::string& path) { return Refused(path); }
Result<void> OriginalFiles::SyncDirectory(const std::string& path) { return Refused(path); }
Result<std::unique_ptr<FileLock>> OriginalFiles::Lock(const std::string& path) {
  return Refused(path);
}

}  // namespace firn
