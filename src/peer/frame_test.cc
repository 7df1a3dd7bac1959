// SPDX-License-Identifier: Apache-2.0
#include "peer/frame.h"

#include <gtest/gtest.h>

#include <vector>

#include "base/coding.h"
#include "base/crc.h"
#include "base/random.h"

namespace firn::frame_test {
namespace {

using Messages = std::vector<std::pair<PeerMessageKind, std::string>>;

Result<Messages> Decode(FrameDecoder& decoder, std::string_view bytes) {
  Messages messages;
  const Result<void> fed = decoder.Feed(bytes, [&](PeerMessageKind kind, std::string payload) {
    messages.emplace_back(kind, std::move(payload));
  });
  return fed ? Result<Messages>(std::move(messages)) : Result<Messages>(fed.error());
}

// Builds a possibly invalid frame with a valid checksum.
std::string Crafted(std::uint32_t length, std::uint8_t kind, std::string_view payload) {
  std::string frame;
  PutLittle(frame, length);
  PutLittle(frame, kind);
  PutLittle(frame, Crc32c(payload, Crc32c(frame)));
  return frame.append(payload);
}

TEST(FrameDecoder, RoundTripsMessages) {
  FrameDecoder decoder(1 << 20);
  const std::string large(100'000, 'x');
  const std::string stream = EncodeFrame(PeerMessageKind::kRaft, "vote") + EncodeHeartbeat() +
                             EncodeFrame(PeerMessageKind::kChunk, large) +
                             EncodeFrame(PeerMessageKind::kChecksum, "");
  EXPECT_EQ(Decode(decoder, stream).value(), (Messages{{PeerMessageKind::kRaft, "vote"},
                                                       {PeerMessageKind::kChunk, large},
                                                       {PeerMessageKind::kChecksum, ""}}));
  EXPECT_TRUE(decoder.is_between_frames());
}

// Earlier releases would close the connection at a new kind of frame.
TEST(FrameDecoder, RelayMessagesTravelAsChecksumMessages) {
  FrameDecoder decoder(1 << 20);
  const std::string frame = EncodeFrame(PeerMessageKind::kRelay, "part");
  EXPECT_EQ(frame, EncodeFrame(PeerMessageKind::kChecksum, "\x10part"));
  EXPECT_EQ(Decode(decoder, frame).value(), (Messages{{PeerMessageKind::kRelay, "part"}}));
}

TEST(FrameDecoder, HandlesArbitraryReadBoundaries) {
  Random random(7);
  std::string stream;
  Messages sent;
  for (int i = 0; i < 200; ++i) {
    const auto kind = static_cast<PeerMessageKind>(1 + random.Below(7));
    const std::string payload(random.Below(300), static_cast<char>('a' + i % 26));
    stream += EncodeFrame(kind, payload);
    sent.emplace_back(kind, payload);
  }
  FrameDecoder decoder(300);
  Messages received;
  for (std::string_view rest = stream; !rest.empty();) {
    const std::string_view piece = rest.substr(0, 1 + random.Below(40));
    for (auto& message : Decode(decoder, piece).value()) {
      received.push_back(std::move(message));
    }
    rest.remove_prefix(piece.size());
  }
  EXPECT_EQ(received, sent);
}

TEST(FrameDecoder, DetectsATruncatedFrame) {
  const std::string frame = EncodeFrame(PeerMessageKind::kRaft, "vote");
  for (std::size_t length = 1; length < frame.size(); ++length) {
    FrameDecoder decoder(10);
    EXPECT_TRUE(Decode(decoder, frame.substr(0, length)).value().empty());
    EXPECT_FALSE(decoder.is_between_frames()) << length;
  }
}

TEST(FrameDecoder, RejectsAnOversizedFrameFromItsHeader) {
  FrameDecoder decoder(1000);
  EXPECT_EQ(Decode(decoder, Crafted(1001, 1, "")).error().code, ErrorCode::kInvalidArgument);
  FrameDecoder another(1000);
  EXPECT_EQ(Decode(another, Crafted(UINT32_MAX, 5, "")).error(),
            (Error{ErrorCode::kInvalidArgument,
                   "frame of kind 5 with 4294967295 bytes, at most 1000 are allowed"}));
}

TEST(FrameDecoder, RejectsAndNamesUnknownKinds) {
  FrameDecoder decoder(1000);
  EXPECT_EQ(Decode(decoder, Crafted(0, 200, "")).error().code, ErrorCode::kUnsupported);
  FrameDecoder another(1000);
  EXPECT_NE(Decode(another, Crafted(0, 12, "")).error().context.find("kind 12"), std::string::npos);
}

TEST(FrameDecoder, RejectsHeartbeatsWithAPayload) {
  FrameDecoder decoder(1000);
  EXPECT_EQ(Decode(decoder, Crafted(1, kHeartbeatFrame, "x")).error().code,
            ErrorCode::kInvalidArgument);
}

TEST(FrameDecoder, DetectsEveryFlippedBit) {
  const std::string frame = EncodeFrame(PeerMessageKind::kRaft, "vote");
  for (std::size_t bit = 0; bit < frame.size() * 8; ++bit) {
    std::string damaged = frame;
    damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << (bit % 8)));
    FrameDecoder decoder(4);
    const Result<Messages> decoded = Decode(decoder, damaged);
    // With a corrupt length, either a check fails or the frame never completes.
    EXPECT_TRUE(!decoded || decoded->empty()) << bit;
  }
}

}  // namespace
}  // namespace firn::frame_test
