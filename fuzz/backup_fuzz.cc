// SPDX-License-Identifier: Apache-2.0
//
// A backup must be rejected or match its header. The first input byte is the chunk size. Random
// input rarely has valid checksums, so it is also read as (name, length, content) records and
// wrapped in a checksummed backup.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/coding.h"
#include "replica/backup/backup_format.h"
#include "replica/backup/backup_reader.h"
#include "replica/backup/backup_writer.h"

namespace {

class Counter final : public firn::BackupReader::Visitor {
 public:
  firn::Result<void> OnFile(const std::string& name, std::uint64_t size) override {
    FIRN_CHECK(!name.contains('/') && name != "..", name);
    FIRN_CHECK(awaited_ == 0, awaited_);
    awaited_ = size;
    return {};
  }
  firn::Result<void> OnPart(std::string_view bytes) override {
    FIRN_CHECK(!bytes.empty() && bytes.size() <= awaited_, awaited_);
    awaited_ -= bytes.size();
    bytes_ += bytes.size();
    return {};
  }
  firn::Result<void> OnFileEnd() override {
    FIRN_CHECK(awaited_ == 0, awaited_);
    ++files_;
    return {};
  }
  void Check(const firn::BackupHead& head) const {
    FIRN_CHECK(files_ == head.files && bytes_ == head.bytes, files_, bytes_);
  }

 private:
  std::uint64_t awaited_ = 0;
  std::uint64_t files_ = 0;
  std::uint64_t bytes_ = 0;
};

void Read(std::string_view backup, std::size_t portion) {
  Counter counter;
  firn::BackupReader reader("input", counter);
  for (std::size_t at = 0; at < backup.size(); at += portion) {
    if (!reader.Take(backup.substr(at, portion))) {
      return;
    }
  }
  if (reader.End()) {
    counter.Check(*reader.head());
  }
}

std::string BackupOf(std::string_view files) {
  firn::Decoder in(files);
  firn::BackupHead head;
  head.files = in.Varint();
  head.bytes = in.Varint();
  firn::BackupWriter writer;
  std::string backup = writer.Head(head);
  while (in.ok() && !in.done()) {
    const std::string_view name = in.String();
    const std::uint64_t size = in.Varint();
    const std::string_view content = in.String();
    backup += writer.File(name, size);
    if (!content.empty()) {
      backup += writer.Part(content.substr(0, firn::kBackupPartBytesMax));
    }
  }
  return backup + writer.End();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) {
    return 0;
  }
  const std::size_t portion = std::max<std::size_t>(data[0], 1);
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  Read(bytes, portion);
  Read(BackupOf(bytes), portion);
  return 0;
}
