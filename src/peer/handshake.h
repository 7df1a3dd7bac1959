// SPDX-License-Identifier: Apache-2.0
//
// The peer handshake (docs/internals/protocol/peer.md), without I/O. The dialler sends a hello, the
// acceptor answers, and each verifies the other's identity. This keeps clusters apart and stops a
// wiped node from posing as its former self (I-R8). Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "firn/result.h"
#include "raft/types.h"
#include "replica/types/identity.h"

namespace firn {

// The numeric values are part of the wire format.
enum class HandshakeError : std::uint8_t {
  kOtherCluster = 1,     // The two belong to different clusters.
  kOtherNode = 2,        // A different node is at this address.
  kOtherDirectory = 3,   // The acceptor's directory id is not the expected one.
  kSenderDirectory = 4,  // The dialler's directory id is not the expected one.
  kSenderIsSelf = 5,     // The dialler claims the acceptor's id, or id 0.
  kCertificate = 6,      // The certificate does not name the node.
  kVersion = 7,          // The two speak different versions.
  kTooMany = 8,          // No room for another connection.
  // Local errors, never sent.
  kNotAPeer = 9,     // The other side does not speak this protocol.
  kTls = 10,         // A certificate is missing or invalid, or only one side uses TLS.
  kTimeout = 11,     // The handshake did not finish in time.
  kUnreachable = 12  // The connection failed or was closed.
};
inline constexpr std::size_t kHandshakeErrorCount = 12;

// Whether an operator must fix the error, as opposed to a transient one.
constexpr bool NeedsOperator(HandshakeError error) {
  return error != HandshakeError::kUnreachable && error != HandshakeError::kTimeout &&
         error != HandshakeError::kTooMany;
}

// The metric label, such as "other_cluster".
std::string_view Name(HandshakeError error);

struct Refused {
  HandshakeError why{};
  std::string text;  // What was expected, what was received, and how to fix it.

  friend bool operator==(const Refused&, const Refused&) = default;
};

// A node dials each peer twice, so that heartbeats and votes never wait behind data.
enum class PeerChannel : std::uint8_t {
  kData,  // Also carries the control messages while the other one is not open.
  kControl,
};

// Sent by the dialler.
struct Hello {
  std::uint64_t cluster = 0;
  NodeId from;
  std::string directory;  // As FormatId shows it.
  std::string address;    // The dialler's address, for peers that do not know it yet.
  NodeId to;
  std::string to_directory;  // Empty when not known.
  // Whether the dialler considers the acceptor a member, rather than just dialling back. Without
  // this, two non-members would keep each other connected forever.
  bool to_member = true;
  PeerChannel channel = PeerChannel::kData;
  // Set only on a TLS connection, whose certificate proves who asks to be dialled without TLS.
  bool listens_in_plaintext = false;

  friend bool operator==(const Hello&, const Hello&) = default;
};

// The acceptor's reply.
struct Answer {
  std::uint64_t cluster = 0;
  NodeId node;
  std::string directory;
  std::optional<Refused> refused;

  friend bool operator==(const Answer&, const Answer&) = default;
};

// Both messages start with a version-independent preamble that gives the body's length.
inline constexpr std::size_t kPreambleBytes = 16;
inline constexpr std::uint32_t kPeerVersion = 1;

struct Preamble {
  std::uint32_t version = 0;
  std::uint32_t body_bytes = 0;  // Checksum included; at most 1 KiB, or 128 KiB for a call.
  bool is_call = false;
};

std::string Encode(const Hello& hello);
std::string Encode(const Answer& answer);

// Instead of a handshake, a connection may carry one call: a request and its reply.
std::string EncodeCall(const std::string& payload);
// Returns a view of the payload. kCorruption, or kUnsupported for another version.
Result<std::string_view> DecodeCall(const Preamble& preamble, std::string_view body);

// kCorruption if the bytes are not a valid preamble.
Result<Preamble> DecodePreamble(std::string_view bytes);
// Decode a body of version kPeerVersion. kCorruption, or kUnsupported for unknown features.
Result<Hello> DecodeHello(std::string_view body);
Result<Answer> DecodeAnswer(std::string_view body);

// Returns the acceptor's answer. `known_directory` is the sender's directory id, or empty if
// unknown. The local membership may be stale, so unknown nodes of the same cluster are accepted.
Answer CheckHello(const Hello& hello, const Identity& self, const std::string& known_directory);
// Returns nothing if the intended node accepted the hello.
std::optional<Refused> Check(const Answer& answer, const Hello& hello);
Answer RejectHello(const Identity& self, Refused refused);

}  // namespace firn
