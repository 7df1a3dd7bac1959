// SPDX-License-Identifier: Apache-2.0
//
// The messages that transfer a snapshot to a peer that is too far behind for the log (Raft
// dissertation §5).
//
// Raft's snapshot message names a checkpoint of the sender's store (checkpoint_source.h). The
// receiver (checkpoint_fetcher.h) requests its files chunk by chunk and reports when they are
// installed. Requests are stateless and can be retried.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "firn/result.h"
#include "replica/snapshot/checkpoint_files.h"

namespace firn {

inline constexpr std::uint32_t kChunkBytesMax = 256 << 10;
inline constexpr std::uint64_t kListingBytesMax = std::uint64_t{4} << 20;
std::string Encode(const std::vector<ListedFile>& listing);
// kCorruption if the listing is malformed or a name is not a plain file name.
Result<std::vector<ListedFile>> DecodeListing(std::string_view bytes);

// Requests a chunk of a file, or of the listing if `file` is empty.
struct FetchRequest {
  std::uint64_t checkpoint = 0;
  std::string file;
  std::uint64_t offset = 0;

  // An echo asks for a place beyond any listing. Every release answers it with an empty chunk,
  // after the requests before it.
  static constexpr std::uint64_t kFirstEcho = std::uint64_t{1} << 32;
  bool is_echo() const { return file.empty() && offset >= kFirstEcho; }

  friend bool operator==(const FetchRequest&, const FetchRequest&) = default;
};
std::string Encode(const FetchRequest& request);
Result<FetchRequest> DecodeFetchRequest(std::string_view bytes);

// The reply to a FetchRequest, with at most kChunkBytesMax bytes.
struct Chunk {
  FetchRequest request;
  bool is_gone = false;  // The sender does not have the checkpoint.
  std::string bytes;

  friend bool operator==(const Chunk&, const Chunk&) = default;
};
std::string Encode(const Chunk& chunk);
// kCorruption if the chunk is malformed or fails its checksum.
Result<Chunk> DecodeChunk(std::string_view bytes);

// The receiver's report on whether it installed a checkpoint.
struct Installed {
  std::uint64_t checkpoint = 0;
  bool is_in_place = false;
  bool is_damaged = false;  // The files arrived, but failed verification.

  friend bool operator==(const Installed&, const Installed&) = default;
};
std::string Encode(const Installed& installed);
Result<Installed> DecodeInstalled(std::string_view bytes);

// The data of a Raft snapshot is the id of the sender's checkpoint.
std::string EncodeCheckpointId(std::uint64_t id);
// kCorruption.
Result<std::uint64_t> DecodeCheckpointId(std::string_view bytes);

}  // namespace firn
