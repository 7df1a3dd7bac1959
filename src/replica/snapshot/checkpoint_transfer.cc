// SPDX-License-Identifier: Apache-2.0
//
// The layouts are in docs/internals/protocol/peer.md, "Checkpoints".
#include "replica/snapshot/checkpoint_transfer.h"

#include <utility>

#include "base/coding.h"
#include "base/crc.h"
#include "replica/types/identity.h"
#include "replica/types/peer_message.h"

namespace firn {

namespace {

// The name comes from another machine and is used in a path.
bool IsFileName(std::string_view name) {
  return !name.empty() && name.size() <= 64 && name != "." && name != ".." && !name.contains('/') &&
         !name.contains('\0');
}

void PutRequest(std::string& out, const FetchRequest& request) {
  PutLittle(out, request.checkpoint);
  PutString(out, request.file);
  PutVarint(out, request.offset);
}

FetchRequest TakeRequest(Decoder& in) {
  return {.checkpoint = in.Little<std::uint64_t>(),
          .file = std::string(in.String()),
          .offset = in.Varint()};
}

}  // namespace

std::string Encode(const std::vector<ListedFile>& listing) {
  std::string out;
  PutVarint(out, listing.size());
  for (const ListedFile& file : listing) {
    PutString(out, file.name);
    PutVarint(out, file.size);
    PutLittle(out, file.mark);
  }
  PutLittle(out, Crc32c(out, 0));
  return out;
}

Result<std::vector<ListedFile>> DecodeListing(std::string_view bytes) {
  Decoder in(bytes);
  std::vector<ListedFile> listing;
  for (std::uint64_t count = in.Varint(); count > 0 && in.ok(); --count) {
    ListedFile file;
    file.name = in.String();
    file.size = in.Varint();
    file.mark = in.Little<std::uint32_t>();
    if (!IsFileName(file.name)) {
      return Error{ErrorCode::kCorruption, "checkpoint listing: invalid file name: " + file.name};
    }
    listing.push_back(std::move(file));
  }
  const std::size_t summed = bytes.size() - in.rest().size();
  const auto checksum = in.Little<std::uint32_t>();
  if (!in.ok() || !in.done() || checksum != Crc32c(bytes.substr(0, summed), 0)) {
    return MalformedMessage("checkpoint listing", bytes);
  }
  return listing;
}

std::string Encode(const FetchRequest& request) {
  std::string out;
  PutRequest(out, request);
  return out;
}

Result<FetchRequest> DecodeFetchRequest(std::string_view bytes) {
  Decoder in(bytes);
  FetchRequest request = TakeRequest(in);
  if (!in.ok() || !in.done() || (!request.file.empty() && !IsFileName(request.file))) {
    return MalformedMessage("chunk request", bytes);
  }
  return request;
}

std::string Encode(const Chunk& chunk) {
  std::string out;
  PutRequest(out, chunk.request);
  out.push_back(chunk.is_gone ? '\1' : '\0');
  PutLittle(out, Crc32c(chunk.bytes, 0));
  out += chunk.bytes;
  return out;
}

Result<Chunk> DecodeChunk(std::string_view bytes) {
  Decoder in(bytes);
  Chunk chunk;
  chunk.request = TakeRequest(in);
  const auto is_gone = in.Little<std::uint8_t>();
  const auto checksum = in.Little<std::uint32_t>();
  if (!in.ok() || is_gone > 1 || in.rest().size() > kChunkBytesMax ||
      checksum != Crc32c(in.rest(), 0)) {
    return MalformedMessage("checkpoint chunk", bytes);
  }
  chunk.is_gone = is_gone == 1;
  chunk.bytes = in.rest();
  return chunk;
}

std::string Encode(const Installed& installed) {
  std::string out;
  PutLittle(out, installed.checkpoint);
  out.push_back(installed.is_damaged ? '\2' : static_cast<char>(installed.is_in_place));
  return out;
}

Result<Installed> DecodeInstalled(std::string_view bytes) {
  Decoder in(bytes);
  Installed installed;
  installed.checkpoint = in.Little<std::uint64_t>();
  const auto result = in.Little<std::uint8_t>();
  if (!in.ok() || !in.done() || result > 2) {
    return MalformedMessage("install report", bytes);
  }
  installed.is_in_place = result == 1;
  installed.is_damaged = result == 2;
  return installed;
}

std::string EncodeCheckpointId(std::uint64_t id) {
  std::string out;
  PutLittle(out, id);
  return out;
}

Result<std::uint64_t> DecodeCheckpointId(std::string_view bytes) {
  Decoder in(bytes);
  const auto id = in.Little<std::uint64_t>();
  if (!in.ok() || !in.done()) {
    return MalformedMessage("checkpoint id", bytes);
  }
  return id;
}

}  // namespace firn
