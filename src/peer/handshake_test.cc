// SPDX-License-Identifier: Apache-2.0
#include "peer/handshake.h"

#include <gtest/gtest.h>

#include "base/coding.h"
#include "base/crc.h"

namespace firn::handshake_test {
namespace {

constexpr Identity kSelf{.cluster = 0xC0FFEE, .node = {2}, .directory = 0xB2};

Hello GoodHello() {
  return {.cluster = 0xC0FFEE,
          .from = {1},
          .directory = FormatId(0xB1),
          .address = "db1.example.org:7201",
          .to = {2},
          .to_directory = FormatId(0xB2),
          .to_member = false};
}

std::string Body(const std::string& message) { return message.substr(kPreambleBytes); }

// Appends a valid checksum.
std::string BodyAround(std::string fields) {
  PutLittle(fields, Crc32c(fields));
  return fields;
}

HandshakeError WhyNot(const Hello& hello, const std::string& known_directory = FormatId(0xB1)) {
  return CheckHello(hello, kSelf, known_directory).refused.value().why;
}

TEST(Handshake, RoundTripsHelloAndAnswer) {
  const Hello hello = GoodHello();
  const std::string said = Encode(hello);
  const Preamble preamble = DecodePreamble(said.substr(0, kPreambleBytes)).value();
  EXPECT_EQ(preamble.version, kPeerVersion);
  EXPECT_EQ(preamble.body_bytes, said.size() - kPreambleBytes);
  EXPECT_EQ(DecodeHello(Body(said)).value(), hello);

  Answer answer = CheckHello(hello, kSelf, "");
  EXPECT_EQ(DecodeAnswer(Body(Encode(answer))).value(), answer);
  EXPECT_EQ(Check(answer, hello), std::nullopt);
  answer.refused = Refused{.why = HandshakeError::kTooMany, .text = "no room"};
  EXPECT_EQ(DecodeAnswer(Body(Encode(answer))).value(), answer);
  EXPECT_EQ(Check(answer, hello), answer.refused);
}

TEST(Handshake, AcceptsUnknownNodesOfTheSameCluster) {
  EXPECT_FALSE(CheckHello(GoodHello(), kSelf, "").refused);
  Hello hello = GoodHello();
  hello.to_directory.clear();
  EXPECT_FALSE(CheckHello(hello, kSelf, "").refused);
}

TEST(Handshake, AcceptorRejectsIdentityMismatches) {
  Hello hello = GoodHello();
  hello.cluster = 0xBAD;
  EXPECT_EQ(WhyNot(hello), HandshakeError::kOtherCluster);
  hello = GoodHello();
  hello.to = {3};
  EXPECT_EQ(WhyNot(hello), HandshakeError::kOtherNode);
  hello = GoodHello();
  hello.to_directory = FormatId(0xB3);
  EXPECT_EQ(WhyNot(hello), HandshakeError::kOtherDirectory);
  EXPECT_EQ(WhyNot(GoodHello(), FormatId(0xB9)), HandshakeError::kSenderDirectory);
  hello = GoodHello();
  hello.directory.clear();
  EXPECT_EQ(WhyNot(hello), HandshakeError::kSenderDirectory);
  hello = GoodHello();
  hello.from = {2};
  EXPECT_EQ(WhyNot(hello), HandshakeError::kSenderIsSelf);
  hello.from = {};
  EXPECT_EQ(WhyNot(hello), HandshakeError::kSenderIsSelf);
}

TEST(Handshake, DiallerRejectsIdentityMismatches) {
  const Answer good = CheckHello(GoodHello(), kSelf, "");
  Answer answer = good;
  answer.cluster = 1;
  EXPECT_EQ(Check(answer, GoodHello())->why, HandshakeError::kOtherCluster);
  answer = good;
  answer.node = {7};
  EXPECT_EQ(Check(answer, GoodHello())->why, HandshakeError::kOtherNode);
  answer = good;
  answer.directory = FormatId(1);
  EXPECT_EQ(Check(answer, GoodHello())->why, HandshakeError::kOtherDirectory);
  Hello hello = GoodHello();
  hello.to_directory.clear();
  EXPECT_EQ(Check(answer, hello), std::nullopt);
}

TEST(Handshake, RejectsOtherProtocols) {
  for (const std::string words : {"GET / HTTP/1.1\r\n", "", "FIRNPEER", "\x16\x03\x01\x02\x01"}) {
    EXPECT_EQ(DecodePreamble(words).error().code, ErrorCode::kCorruption) << words;
  }
  std::string huge = Encode(GoodHello()).substr(0, kPreambleBytes);
  StoreLittle(huge.data() + 12, std::uint32_t{1025});
  EXPECT_EQ(DecodePreamble(huge).error().code, ErrorCode::kCorruption);
}

TEST(Handshake, ReadsThePreambleOfFutureVersions) {
  std::string later = Encode(GoodHello()).substr(0, kPreambleBytes);
  StoreLittle(later.data() + 8, std::uint32_t{9});
  EXPECT_EQ(DecodePreamble(later).value().version, 9u);
}

TEST(Handshake, RejectsTruncatedOrCorruptBodies) {
  const std::string hello = Body(Encode(GoodHello()));
  const std::string answer = Body(Encode(CheckHello(GoodHello(), kSelf, "")));
  for (std::size_t length = 0; length < hello.size(); ++length) {
    EXPECT_FALSE(DecodeHello(hello.substr(0, length))) << length;
    EXPECT_FALSE(DecodeAnswer(answer.substr(0, std::min(length, answer.size() - 1)))) << length;
  }
  for (std::size_t at = 0; at < hello.size(); ++at) {
    std::string damaged = hello;
    damaged[at] = static_cast<char>(damaged[at] ^ 0x10);
    EXPECT_FALSE(DecodeHello(damaged)) << at;
  }
}

TEST(Handshake, RejectsInvalidFields) {
  std::string fields(4 + 3 * 8, '\0');
  EXPECT_TRUE(DecodeHello(BodyAround(fields + std::string(4, '\0'))));
  EXPECT_FALSE(DecodeHello(BodyAround(fields + "\x7f" + std::string(130, 'd'))));
  EXPECT_FALSE(
      DecodeHello(BodyAround(fields + std::string(2, '\0') + "\xad\x02" + std::string(302, 'a'))));
  EXPECT_FALSE(DecodeHello(BodyAround(fields + std::string(4, '\0') + "more")));
  EXPECT_FALSE(DecodeHello(BodyAround(fields + std::string(3, '\0') + '\x02')));
  std::string features = fields + std::string(4, '\0');
  features[0] = 1;
  EXPECT_EQ(DecodeHello(BodyAround(features)).value().channel, PeerChannel::kControl);
  features[0] = 2;
  EXPECT_TRUE(DecodeHello(BodyAround(features)).value().listens_in_plaintext);
  features[0] = 5;
  EXPECT_EQ(DecodeHello(BodyAround(features)).error().code, ErrorCode::kUnsupported);

  fields.resize(4 + 2 * 8 + 1);
  EXPECT_TRUE(DecodeAnswer(BodyAround(fields + '\0')));
  EXPECT_FALSE(DecodeAnswer(BodyAround(fields + '\x09' + '\0')));  // A local-only error.
  EXPECT_FALSE(DecodeAnswer(BodyAround(fields + '\x01' + "\xc8\x03" + std::string(456, 'r'))));
}

TEST(Handshake, TruncatesLongReasons) {
  Answer answer = CheckHello(GoodHello(), kSelf, "");
  answer.refused = Refused{.why = HandshakeError::kTooMany, .text = std::string(5000, 'r')};
  EXPECT_EQ(DecodeAnswer(Body(Encode(answer))).value().refused->text, std::string(400, 'r'));
}

TEST(Handshake, NamesEveryError) {
  for (std::size_t i = 1; i <= kHandshakeErrorCount; ++i) {
    EXPECT_NE(Name(static_cast<HandshakeError>(i)), "unknown") << i;
  }
}

}  // namespace
}  // namespace firn::handshake_test
