// SPDX-License-Identifier: Apache-2.0
//
// A small file that is updated atomically without a rename. Writes alternate between two slots,
// each with a generation and a checksum, so a torn write leaves the other slot intact. The owner
// defines the payload (docs/internals/format/manifest.md, docs/internals/format/raft-log.md).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

inline constexpr std::size_t kSlotBytes = 4096;

struct SlotFormat {
  std::string_view name;   // File name for error messages.
  std::string_view magic;  // Eight bytes.
  std::uint32_t version = 1;
  std::size_t field_bytes = 0;  // Payload size.
};

struct Slot {
  std::uint64_t generation = 0;
  std::string_view fields;
  std::uint32_t checksum = 0;
};

// Encodes a slot, zero-padded from SlotHeadBytes(format) to kSlotBytes.
std::string EncodeSlot(const SlotFormat& format, std::uint64_t generation, std::string_view fields,
                       std::size_t slot_index);
std::size_t SlotHeadBytes(const SlotFormat& format);
// Returns nullopt on a checksum mismatch, or kUnsupported if a newer version wrote the slot.
Result<std::optional<Slot>> DecodeSlot(const SlotFormat& format, std::string_view bytes,
                                       std::size_t slot_index);

class TwoSlotFile {
 public:
  // Encodes the slot for a given generation and index.
  using Encoder = std::function<std::string(std::uint64_t generation, std::size_t slot_index)>;

  struct Newest {
    std::string bytes;
    std::size_t slot_index = 0;
    std::string other_bytes{};  // The other slot, which may be invalid.
  };
  // Returns the newest valid slot. Errors: kNotFound, kCorruption (none valid), kUnsupported, kIo.
  static Result<Newest> Read(FileSystem& files, const std::string& path, const SlotFormat& format);

  // Creates the file if needed. `generation` is that of the newest valid slot, or 0 if none.
  static Result<std::unique_ptr<TwoSlotFile>> Open(FileSystem& files, const std::string& path,
                                                   std::uint64_t generation);

  // Blocks until the slot is durable. After kNoSpace, either the old or the new slot may be current
  // until a later call succeeds. Not thread-safe.
  Result<void> Write(const Encoder& encode);
  void ReleaseDescriptor() { file_->ReleaseDescriptor(); }

 private:
  TwoSlotFile(std::unique_ptr<SlottedFile> file, std::uint64_t generation)
      : file_(std::move(file)), generation_(generation) {}

  const std::unique_ptr<SlottedFile> file_;
  std::uint64_t generation_;
};

}  // namespace firn
