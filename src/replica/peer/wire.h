// SPDX-License-Identifier: Apache-2.0
//
// The first words between two nodes (docs/protocol/peer.md): who dials says hello, who was dialled
// answers, and each holds against what it knows whether the other is whom it means. That keeps
// clusters apart and a wiped directory from passing as the node it was (I-R8). Pure; thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"
#include "raft/types.h"
#include "replica/identity.h"
#include "replica/requests.h"

namespace firn {

// --- Handshake.

// Why two nodes do not talk. Numbers are those of the wire.
enum class HandshakeError : std::uint8_t {
  kOtherCluster = 1,     // The two belong to different clusters.
  kOtherNode = 2,        // Somebody else than was meant is at this address.
  kOtherDirectory = 3,   // Whoever was dialled has another directory than the dialler knows of it.
  kSenderDirectory = 4,  // Whoever dials has another directory than is known of it here.
  kSenderIsSelf = 5,     // Whoever dials says it is the node that it dials, or nobody.
  kCertificate = 6,      // The certificate does not name the node.
  kVersion = 7,          // The two speak different versions.
  kTooMany = 8,          // No room for another connection.
  // Never on the wire: there was no handshake to speak of.
  kNotAPeer = 9,     // What came are not the words of a node.
  kTls = 10,         // TLS failed: no certificate, or one that is not of the cluster's authority.
  kTimeout = 11,     // Nothing, or not all, came in time.
  kUnreachable = 12  // There was no connection, or it was cut.
};
inline constexpr std::size_t kRefusalCount = 12;

// Whether somebody has to mend it: it does not pass by itself, as a node that is away does.
constexpr bool NeedsMending(HandshakeError refusal) {
  return refusal != HandshakeError::kUnreachable && refusal != HandshakeError::kTimeout &&
         refusal != HandshakeError::kTooMany;
}

// "other_cluster", as metrics have it.
std::string_view Name(HandshakeError refusal);

struct Refused {
  HandshakeError why{};
  std::string text;  // What was expected, what came, and what to do about it.

  friend bool operator==(const Refused&, const Refused&) = default;
};

// What the dialler says.
struct Hello {
  std::uint64_t cluster = 0;
  NodeId from;
  std::string directory;  // As FormatId shows it.
  std::string address;    // Where the dialler can be dialled, for whoever does not know it yet.
  NodeId to;
  std::string to_directory;  // Empty when not known.
  // Whether the dialler counts the other among the members, rather than dials because it was
  // dialled: two strangers would otherwise keep each other for ever.
  bool to_member = true;

  friend bool operator==(const Hello&, const Hello&) = default;
};

// What it hears.
struct Answer {
  std::uint64_t cluster = 0;
  NodeId node;
  std::string directory;
  std::optional<Refused> refused;

  friend bool operator==(const Answer&, const Answer&) = default;
};

// Both are a preamble, which every version begins with, and as many bytes as it says.
inline constexpr std::size_t kPreambleBytes = 16;
inline constexpr std::uint32_t kPeerVersion = 1;

struct Preamble {
  std::uint32_t version = 0;
  std::uint32_t body_bytes = 0;  // Checksum included; never more than 1 KiB.
};

std::string Encode(const Hello& hello);
std::string Encode(const Answer& answer);

// kCorruption: these are not the words of a node.
Result<Preamble> DecodePreamble(std::string_view bytes);
// Of the body behind a preamble of version kPeerVersion. kCorruption, or kUnsupported for features
// that this program does not know.
Result<Hello> DecodeHello(std::string_view body);
Result<Answer> DecodeAnswer(std::string_view body);

// What the dialled node says to a hello. `known_directory` is what it knows of the sender's, empty
// when nothing: it may lag behind the membership, so strangers of the same cluster are welcome.
Answer CheckHello(const Hello& hello, const Identity& self, const std::string& known_directory);
// Nothing: the answer to this hello is a welcome, by the node that was meant.
std::optional<Refused> Check(const Answer& answer, const Hello& hello);
// Says no in the name of this node.
Answer AnswerNo(const Identity& self, Refused refused);

// --- Frame.
//
// Frames, in which everything travels between two nodes once they have shaken hands
// (docs/protocol/peer.md). FrameDecoder is fed bytes as they come, in whatever pieces, and gives
// back messages; it believes nothing: a length is held against the limit before a byte is kept, and
// memory grows with the bytes that have come, not with those announced. Pure; not thread-safe.

inline constexpr std::size_t kFrameHeaderBytes = 9;
// Says only that the sender lives. Carries nothing.
inline constexpr std::uint8_t kHeartbeatFrame = 0;

std::string EncodeFrame(PeerMessageKind kind, std::string_view payload);
std::string EncodeHeartbeat();
// Of a frame that was encoded here.
inline bool IsHeartbeat(std::string_view frame) { return frame[4] == kHeartbeatFrame; }

class FrameDecoder {
 public:
  using Take = std::function<void(PeerMessageKind, std::string)>;

  explicit FrameDecoder(std::size_t payload_bytes_max) : payload_bytes_max_(payload_bytes_max) {}

  // Calls `take` for each message that is whole now. After an error the stream is lost:
  // kInvalidArgument for a length that is too large, kUnsupported for a kind that is not known
  // here, kCorruption for a checksum that does not match.
  Result<void> Feed(std::string_view bytes, const Take& take);

  // False in the midst of a frame: a stream that ends here was cut.
  bool is_between_frames() const { return header_have_ == 0; }

 private:
  Result<void> CheckHeader() const;
  Result<void> CheckPayload() const;
  std::uint32_t length() const;
  std::uint8_t kind() const { return static_cast<std::uint8_t>(header_[4]); }

  const std::size_t payload_bytes_max_;
  std::array<char, kFrameHeaderBytes> header_{};
  std::size_t header_have_ = 0;
  std::string payload_;
};

// --- Network address.
//
// "host:port", as addresses are written in configuration and in the membership: a name, an IPv4
// address, or an IPv6 address in brackets.

struct NetworkAddress {
  std::string host;  // Without brackets.
  std::uint16_t port = 0;

  friend bool operator==(const NetworkAddress&, const NetworkAddress&) = default;
};

// kInvalidArgument says what is wrong with it.
Result<NetworkAddress> ParseNetworkAddress(std::string_view text);
std::string Format(const NetworkAddress& address);

}  // namespace firn
