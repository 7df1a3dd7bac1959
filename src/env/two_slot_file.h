// SPDX-License-Identifier: Apache-2.0
//
// A small file that is changed as a whole and always has an old or a new content: two slots are
// written in turn, each with a generation and a checksum, so that a torn write leaves the other
// one. No file is renamed into place. What stands in a slot its owner says
// (docs/format/manifest.md, docs/format/raft-log.md).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "env/file_system.h"
#include "firn/result.h"

namespace firn {

inline constexpr std::size_t kSlotBytes = 4096;

struct SlotFormat {
  std::string_view name;   // Of the file, for errors.
  std::string_view magic;  // Eight bytes.
  std::uint32_t version = 1;
  std::size_t field_bytes = 0;  // Of what the owner keeps.
};

struct Slot {
  std::uint64_t generation = 0;
  std::string_view fields;
  std::uint32_t checksum = 0;
};

// One slot as it stands on disk, kSlotBytes long. Zeros follow the checksum, at
// SlotHeadBytes(format).
std::string EncodeSlot(const SlotFormat& format, std::uint64_t generation, std::string_view fields,
                       std::size_t slot_index);
std::size_t SlotHeadBytes(const SlotFormat& format);
// Nothing when the checksum is wrong; kUnsupported when a newer version wrote it.
Result<std::optional<Slot>> DecodeSlot(const SlotFormat& format, std::string_view bytes,
                                       std::size_t slot_index);

class TwoSlotFile {
 public:
  // A slot of a generation, in its place.
  using Encoder = std::function<std::string(std::uint64_t generation, std::size_t slot_index)>;

  struct Newest {
    std::string bytes;
    std::size_t slot_index = 0;
  };
  // The whole slot that counts. kNotFound, kCorruption when no slot is good, kUnsupported, kIo.
  static Result<Newest> Read(FileSystem& files, const std::string& path, const SlotFormat& format);

  // Makes the file if there is none; `generation` is that of the slot that counts, 0 without one.
  static Result<std::unique_ptr<TwoSlotFile>> Open(FileSystem& files, const std::string& path,
                                                   std::uint64_t generation);

  // Durable once this returns; blocks on the disk. After kNoSpace either this or the slot before
  // counts until a later call succeeds. One thread at a time.
  Result<void> Write(const Encoder& encode);
  void ReleaseDescriptor() { file_->ReleaseDescriptor(); }

 private:
  TwoSlotFile(std::unique_ptr<SlottedFile> file, std::uint64_t generation)
      : file_(std::move(file)), generation_(generation) {}

  const std::unique_ptr<SlottedFile> file_;
  std::uint64_t generation_;
};

}  // namespace firn
