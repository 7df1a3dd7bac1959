// SPDX-License-Identifier: Apache-2.0
//
// A user-supplied etcd snapshot must be rejected or be fully traversable.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "etcd/bolt_reader.h"

namespace {

class Input final : public firn::ReadableFile {
 public:
  explicit Input(std::string_view bytes) : bytes_(bytes) {}
  firn::Result<std::size_t> Read(std::uint64_t offset, std::span<char> out) const override {
    const std::string_view part = offset >= bytes_.size() ? "" : bytes_.substr(offset, out.size());
    std::ranges::copy(part, out.begin());
    return part.size();
  }
  firn::Result<std::uint64_t> Size() const override { return bytes_.size(); }

 private:
  const std::string_view bytes_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const auto file =
      std::make_shared<Input>(std::string_view(reinterpret_cast<const char*>(data), size));
  const firn::Result<firn::etcd::BoltReader> reader = firn::etcd::BoltReader::Open(file);
  if (!reader) {
    return 0;
  }
  for (const char* bucket : {"key", "lease", "meta"}) {
    const auto ignore = [](std::string_view, std::string_view) { return firn::Result<void>(); };
    static_cast<void>(reader->VisitBucket(bucket, ignore));
    static_cast<void>(reader->VisitLast(bucket, ignore));
  }
  return 0;
}
