// SPDX-License-Identifier: Apache-2.0
//
// The preamble must never change, or nodes could not report a version mismatch to each other.
#include "peer/handshake.h"

#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/crc.h"
#include "replica/types/member.h"

namespace firn {

namespace {

constexpr std::string_view kMagic = "FIRNPEER";
constexpr std::string_view kCallMagic = "FIRNCALL";
constexpr std::uint32_t kCallBytesMax = 128 << 10;
constexpr std::uint32_t kBodyBytesMax = 1024;
constexpr std::size_t kDirectoryBytesMax = 64;
constexpr std::size_t kAddressBytesMax = 300;
constexpr std::size_t kReasonBytesMax = 400;
constexpr std::size_t kChecksumBytes = 4;
constexpr std::uint32_t kControlFeature = 1;
constexpr std::uint32_t kPlaintextFeature = 2;
constexpr auto kLastOnWire = HandshakeError::kTooMany;

std::string Frame(const std::string& fields, std::string_view magic = kMagic) {
  std::string out(magic);
  PutLittle(out, kPeerVersion);
  PutLittle(out, static_cast<std::uint32_t>(fields.size() + kChecksumBytes));
  out += fields;
  PutLittle(out, Crc32c(fields));
  return out;
}

// Verifies and strips the checksum.
Result<std::string_view> CheckedFields(std::string_view body) {
  if (body.size() < kChecksumBytes) {
    return Error{ErrorCode::kCorruption, "truncated handshake"};
  }
  const std::string_view fields = body.substr(0, body.size() - kChecksumBytes);
  if (LoadLittle<std::uint32_t>(body.data() + fields.size()) != Crc32c(fields)) {
    return Error{ErrorCode::kCorruption, "handshake checksum mismatch"};
  }
  return fields;
}

Error Malformed(std::string_view what) {
  return {ErrorCode::kCorruption, std::string(what) + " is malformed"};
}

Result<void> CheckFeatures(std::uint32_t features, std::uint32_t supported) {
  if ((features & ~supported) != 0) {
    return Error{ErrorCode::kUnsupported, "handshake requires unsupported features " +
                                              std::to_string(features) +
                                              ": upgrade this node first"};
  }
  return {};
}

std::string Shown(const std::string& directory) {
  return directory.empty() ? "(unknown)" : directory;
}

}  // namespace

std::string_view Name(HandshakeError error) {
  switch (error) {
    case HandshakeError::kOtherCluster: return "other_cluster";
    case HandshakeError::kOtherNode: return "other_node";
    case HandshakeError::kOtherDirectory: return "other_directory";
    case HandshakeError::kSenderDirectory: return "sender_directory";
    case HandshakeError::kSenderIsSelf: return "sender_is_self";
    case HandshakeError::kCertificate: return "certificate";
    case HandshakeError::kVersion: return "version";
    case HandshakeError::kTooMany: return "too_many";
    case HandshakeError::kNotAPeer: return "not_a_peer";
    case HandshakeError::kTls: return "tls";
    case HandshakeError::kTimeout: return "timeout";
    case HandshakeError::kUnreachable: return "unreachable";
  }
  return "unknown";
}

std::string Encode(const Hello& hello) {
  std::string fields;
  PutLittle(fields, (hello.channel == PeerChannel::kControl ? kControlFeature : 0) |
                        (hello.listens_in_plaintext ? kPlaintextFeature : 0));
  PutLittle(fields, hello.cluster);
  PutLittle(fields, hello.from.value);
  PutLittle(fields, hello.to.value);
  PutString(fields, std::string_view(hello.directory).substr(0, kDirectoryBytesMax));
  PutString(fields, std::string_view(hello.to_directory).substr(0, kDirectoryBytesMax));
  PutString(fields, std::string_view(hello.address).substr(0, kAddressBytesMax));
  PutLittle(fields, static_cast<std::uint8_t>(hello.to_member ? 1 : 0));
  return Frame(fields);
}

std::string Encode(const Answer& answer) {
  std::string fields;
  PutLittle(fields, std::uint32_t{0});  // Feature bits.
  PutLittle(fields, answer.cluster);
  PutLittle(fields, answer.node.value);
  PutString(fields, std::string_view(answer.directory).substr(0, kDirectoryBytesMax));
  const auto verdict =
      static_cast<std::uint8_t>(answer.refused ? answer.refused->why : HandshakeError{});
  PutLittle(fields, verdict);
  if (answer.refused) {
    PutString(fields, std::string_view(answer.refused->text).substr(0, kReasonBytesMax));
  }
  return Frame(fields);
}

std::string EncodeCall(const std::string& payload) { return Frame(payload, kCallMagic); }

Result<std::string_view> DecodeCall(const Preamble& preamble, std::string_view body) {
  if (!preamble.is_call || preamble.version != kPeerVersion) {
    return Error{ErrorCode::kUnsupported, "not a call of version " + std::to_string(kPeerVersion)};
  }
  return CheckedFields(body);
}

Result<Preamble> DecodePreamble(std::string_view bytes) {
  Decoder in(bytes);
  const std::string_view magic = in.Bytes(kMagic.size());
  const Preamble preamble{.version = in.Little<std::uint32_t>(),
                          .body_bytes = in.Little<std::uint32_t>(),
                          .is_call = magic == kCallMagic};
  if (!in.ok() || !in.done() || (magic != kMagic && !preamble.is_call)) {
    return Error{ErrorCode::kCorruption,
                 "not a firn peer handshake: check that the address is a peer port, and that TLS "
                 "is enabled on both sides or neither"};
  }
  const std::uint32_t bytes_max = preamble.is_call ? kCallBytesMax : kBodyBytesMax;
  if (preamble.body_bytes > bytes_max) {
    return Error{ErrorCode::kCorruption, "handshake of " + std::to_string(preamble.body_bytes) +
                                             " bytes, at most " + std::to_string(bytes_max) +
                                             " are allowed"};
  }
  return preamble;
}

Result<Hello> DecodeHello(std::string_view body) {
  FIRN_TRY_ASSIGN(const std::string_view fields, CheckedFields(body));
  Decoder in(fields);
  const auto features = in.Little<std::uint32_t>();
  Hello hello;
  hello.cluster = in.Little<std::uint64_t>();
  hello.from = {in.Little<std::uint64_t>()};
  hello.to = {in.Little<std::uint64_t>()};
  hello.directory = in.String();
  hello.to_directory = in.String();
  hello.address = in.String();
  const auto to_member = in.Little<std::uint8_t>();
  hello.to_member = to_member == 1;
  FIRN_TRY(CheckFeatures(features, kControlFeature | kPlaintextFeature));
  hello.channel = (features & kControlFeature) != 0 ? PeerChannel::kControl : PeerChannel::kData;
  hello.listens_in_plaintext = (features & kPlaintextFeature) != 0;
  if (!in.ok() || !in.done() || to_member > 1 || hello.directory.size() > kDirectoryBytesMax ||
      hello.to_directory.size() > kDirectoryBytesMax || hello.address.size() > kAddressBytesMax) {
    return Malformed("hello");
  }
  return hello;
}

Result<Answer> DecodeAnswer(std::string_view body) {
  FIRN_TRY_ASSIGN(const std::string_view fields, CheckedFields(body));
  Decoder in(fields);
  const auto features = in.Little<std::uint32_t>();
  Answer answer;
  answer.cluster = in.Little<std::uint64_t>();
  answer.node = {in.Little<std::uint64_t>()};
  answer.directory = in.String();
  const auto why = in.Little<std::uint8_t>();
  FIRN_TRY(CheckFeatures(features, 0));
  if (why != 0) {
    answer.refused = {.why = static_cast<HandshakeError>(why), .text = std::string(in.String())};
  }
  if (!in.ok() || !in.done() || why > static_cast<std::uint8_t>(kLastOnWire) ||
      answer.directory.size() > kDirectoryBytesMax ||
      (answer.refused && answer.refused->text.size() > kReasonBytesMax)) {
    return Malformed("answer");
  }
  return answer;
}

Answer RejectHello(const Identity& self, Refused refused) {
  return {.cluster = self.cluster,
          .node = self.node,
          .directory = FormatId(self.directory),
          .refused = std::move(refused)};
}

Answer CheckHello(const Hello& hello, const Identity& self, const std::string& known_directory) {
  const auto refuse = [&](HandshakeError why, std::string text) {
    return RejectHello(self, {.why = why, .text = std::move(text)});
  };
  if (hello.cluster != self.cluster) {
    return refuse(HandshakeError::kOtherCluster, NodeLabel(hello.from) + " belongs to cluster " +
                                                     FormatId(hello.cluster) + ", this node to " +
                                                     FormatId(self.cluster));
  }
  if (hello.to != self.node) {
    return refuse(
        HandshakeError::kOtherNode,
        NodeLabel(hello.to) + " was expected, but this is node " + std::to_string(self.node.value));
  }
  if (hello.from == self.node || hello.from == NodeId{}) {
    return refuse(
        HandshakeError::kSenderIsSelf,
        NodeLabel(hello.from) + " cannot connect: its id is 0 or the same as this node's");
  }
  const std::string directory = FormatId(self.directory);
  if (!hello.to_directory.empty() && hello.to_directory != directory) {
    return refuse(HandshakeError::kOtherDirectory,
                  NodeLabel(self.node) + " was expected to have directory " + hello.to_directory +
                      ", but has " + directory +
                      ": node ids cannot be reused, so join as a new node");
  }
  if (!known_directory.empty() && hello.directory != known_directory) {
    return refuse(HandshakeError::kSenderDirectory,
                  NodeLabel(hello.from) + " is registered with directory " + known_directory +
                      ", not " + Shown(hello.directory) +
                      ": node ids cannot be reused, so join as a new node");
  }
  return {.cluster = self.cluster, .node = self.node, .directory = directory, .refused = {}};
}

std::optional<Refused> Check(const Answer& answer, const Hello& hello) {
  if (answer.refused && answer.refused->why == HandshakeError::kOtherCluster &&
      answer.cluster == 0) {
    return Refused{HandshakeError::kUnreachable, "it is not in a cluster yet"};
  }
  if (answer.refused) {
    return answer.refused;
  }
  if (answer.cluster != hello.cluster) {
    return Refused{
        HandshakeError::kOtherCluster,
        "it belongs to cluster " + FormatId(answer.cluster) + ", not " + FormatId(hello.cluster)};
  }
  if (answer.node != hello.to) {
    return Refused{HandshakeError::kOtherNode, "it is node " + std::to_string(answer.node.value) +
                                                   ", not " + std::to_string(hello.to.value)};
  }
  if (!hello.to_directory.empty() && answer.directory != hello.to_directory) {
    return Refused{HandshakeError::kOtherDirectory,
                   "its directory is " + Shown(answer.directory) + ", not " + hello.to_directory};
  }
  return std::nullopt;
}

}  // namespace firn
