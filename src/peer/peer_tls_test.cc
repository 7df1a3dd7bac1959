// SPDX-License-Identifier: Apache-2.0
// Which certificates a transport accepts, and how it reports the others.
#include <gtest/gtest.h>

#include <array>
#include <fstream>
#include <memory>
#include <optional>
#include <thread>

#include "env/testing/temporary_directory.h"
#include "net/socket_testing.h"
#include "net/tls/certificates_testing.h"
#include "peer/peer_testing.h"

namespace firn::peer_tls_test {
namespace {

class PeerTlsTest : public testing::Test {
 protected:
  PeerTlsTest() : authority_(net::MakeCertificateAuthority("cluster").value()) {
    net::WritePem(directory_ / "ca", authority_).value();
  }

  // Writes `pair` to files. Peers are verified against `ca`.
  net::TlsFiles Files(const std::string& stem, const net::PemPair& pair,
                      const std::string& ca = "ca") {
    net::WritePem(directory_ / stem, pair).value();
    return {.certificate = directory_ / (stem + ".pem"),
            .key = directory_ / (stem + ".key"),
            .authority = directory_ / (ca + ".pem")};
  }
  net::PemPair Pair(std::uint64_t node, net::Validity validity = {}) {
    return net::IssueNodeCertificate(authority_, {node}, {}, validity).value();
  }
  static PeerTransportConfig Config(std::uint64_t node, const net::TlsFiles& tls) {
    PeerTransportConfig config = TestNode::Config(node);
    config.tls = net::TlsCredentials::ForPeers(tls);
    return config;
  }

  TemporaryDirectory directory_;
  net::PemPair authority_;
};

TEST_F(PeerTlsTest, NodesWithTheSameCaConnect) {
  TestNode one(Config(1, Files("node-1", Pair(1))));
  TestNode two(Config(2, Files("node-2", Pair(2))));
  Introduce({&one, &two});
  const std::string large(std::size_t{3} << 20, 'x');
  one.Send(kTwo, PeerMessageKind::kRaft, "small");
  one.Send(kTwo, PeerMessageKind::kRaft, large);
  EXPECT_EQ(two.Take(), (Received{kOne, PeerMessageKind::kRaft, "small"}));
  EXPECT_EQ(two.Take().bytes, large);
  for (int i = 0; i < 2000; ++i) {
    two.Send(kOne, PeerMessageKind::kForwardReply, std::to_string(i));
  }
  for (int i = 0; i < 2000; ++i) {
    ASSERT_EQ(one.Take().bytes, std::to_string(i));
  }
}

TEST_F(PeerTlsTest, KeepsTheOrderOfEachOfSeveralSendingThreads) {
  constexpr std::size_t kThreads = 3;
  constexpr std::size_t kMessages = 300;
  TestNode one(Config(1, Files("node-1", Pair(1))));
  TestNode two(Config(2, Files("node-2", Pair(2))));
  Introduce({&one, &two});
  one.AwaitLog("connected");
  const auto message = [](std::size_t thread, std::size_t i) {
    return std::string(i % 100 == 50 ? 600'000 : 1, static_cast<char>(thread)) + std::to_string(i);
  };
  std::array<std::jthread, kThreads> senders;
  for (std::size_t thread = 0; thread < kThreads; ++thread) {
    senders.at(thread) = std::jthread([&, thread] {
      for (std::size_t i = 0; i < kMessages; ++i) {
        one.Send(kTwo, PeerMessageKind::kRaft, message(thread, i));
      }
    });
  }
  std::array<std::size_t, kThreads> received{};
  for (std::size_t i = 0; i < kThreads * kMessages; ++i) {
    const std::string bytes = two.Take().bytes;
    const std::size_t thread = static_cast<unsigned char>(bytes.front());
    ASSERT_TRUE(bytes == message(thread, received.at(thread)++));
  }
}

TEST_F(PeerTlsTest, AcceptsCertificatesWithoutANodeId) {
  const auto pair = [&] { return net::IssueNodeCertificate(authority_, {}, {}).value(); };
  TestNode two(Config(2, Files("a", pair())));
  TestNode one(Config(1, Files("b", pair())));
  Introduce({&one, &two});
  one.Send(kTwo, PeerMessageKind::kRaft, "there");
  two.Send(kOne, PeerMessageKind::kRaft, "and back");
  EXPECT_EQ(two.Take().bytes, "there");
  EXPECT_EQ(one.Take().bytes, "and back");
}

TEST_F(PeerTlsTest, ReloadsCertificatesForNewConnections) {
  const net::TlsFiles files = Files("node-1", Pair(1, {.hours = std::chrono::hours(0)}));
  const PeerTransportConfig config = Config(1, files);
  TestNode one(config);
  TestNode two(Config(2, Files("node-2", Pair(2))));
  Introduce({&one, &two});
  two.AwaitLog("certificate has expired");
  const net::PemPair renewed = Pair(1);
  std::ofstream(files.certificate) << renewed.certificate;
  std::ofstream(files.key) << renewed.key;
  EXPECT_TRUE(config.tls.Reload().has_value());
  while (!two.has_received()) {
    one.Send(kTwo, PeerMessageKind::kRaft, "renewed");
  }
  std::ofstream(files.key) << "no key";
  EXPECT_FALSE(config.tls.Reload().has_value());
}

TEST_F(PeerTlsTest, AnotherAuthorityIsRefusedOnBothSides) {
  TestNode one(Config(1, Files("node-1", Pair(1))));
  const net::PemPair other = net::MakeCertificateAuthority("cluster").value();
  net::WritePem(directory_ / "other", other).value();
  TestNode two(
      Config(2, Files("node-2", net::IssueNodeCertificate(other, kTwo, {}).value(), "other")));
  Introduce({&one, &two});
  one.AwaitLog("TLS: certificate verify failed");
  two.AwaitLog("TLS: certificate verify failed");
  EXPECT_EQ(one.statistics().incoming_open + two.statistics().incoming_open, 0u);
}

// Node 2 trusts node 1 but not vice versa, so it learns the reason from a TLS alert.
TEST_F(PeerTlsTest, ACertificateOfAnotherAuthorityIsRefused) {
  TestNode one(Config(1, Files("node-1", Pair(1))));
  const net::PemPair other = net::MakeCertificateAuthority("other").value();
  TestNode two(Config(2, Files("node-2", net::IssueNodeCertificate(other, kTwo, {}).value())));
  two.transport().SetMembers({{kOne, one.member()}});
  one.AwaitLog("TLS: certificate verify failed");
  two.AwaitLog("alert unknown ca");
  EXPECT_GE(two.statistics().Outgoing(HandshakeError::kTls), 1u);
}

TEST_F(PeerTlsTest, AnExpiredCertificateIsRefused) {
  TestNode one(Config(1, Files("node-1", Pair(1))));
  TestNode two(Config(2, Files("node-2", Pair(2, {.hours = std::chrono::hours(0)}))));
  Introduce({&one, &two});
  one.AwaitLog("certificate has expired");
  two.AwaitLog("alert certificate expired");
}

TEST_F(PeerTlsTest, DiallerRejectsAnotherNodesCertificate) {
  TestNode one(Config(1, Files("node-1", Pair(1))));
  TestNode three(Config(3, Files("node-3", Pair(3))));
  one.transport().SetMembers({{kTwo, three.member()}});
  one.AwaitLog("its certificate does not name node 2");
  EXPECT_GE(one.statistics().Outgoing(HandshakeError::kCertificate), 1u);
}

TEST_F(PeerTlsTest, AcceptorRejectsAnotherNodesCertificate) {
  TestNode one(Config(1, Files("node-1", Pair(1))));
  net::RawTls three(net::RawSocket::Connect(one.transport().address()), Files("node-3", Pair(3)));
  ASSERT_TRUE(three.is_connected());
  EXPECT_TRUE(three.Write(Encode(TestHello(2, 1))));
  const Preamble preamble = DecodePreamble(three.Read(kPreambleBytes)).value();
  EXPECT_EQ(DecodeAnswer(three.Read(preamble.body_bytes)).value().refused,
            (Refused{HandshakeError::kCertificate,
                     "the dialler's certificate does not name node 2 at "}));
  one.AwaitLog("(certificate, 1 so far)");
}

TEST_F(PeerTlsTest, RejectsAClientCertificate) {
  TestNode one(Config(1, Files("node-1", Pair(1))));
  net::RawTls client(net::RawSocket::Connect(one.transport().address()),
                     Files("client", net::IssueClientCertificate(authority_, "client").value()));
  client.Write(Encode(TestHello(2, 1)));
  EXPECT_EQ(client.Read(1), "");
  one.AwaitLog("certificate purpose");
}

TEST_F(PeerTlsTest, RequiresACertificate) {
  TestNode one(Config(1, Files("node-1", Pair(1))));
  net::RawTls nobody(net::RawSocket::Connect(one.transport().address()), {});
  nobody.Write(Encode(TestHello(2, 1)));
  EXPECT_EQ(nobody.Read(1), "");
  one.AwaitLog("peer did not return a certificate");
  EXPECT_EQ(one.statistics().Incoming(HandshakeError::kTls), 1u);
}

TEST_F(PeerTlsTest, PlaintextAndTlsNodesRejectEachOther) {
  TestNode secure(Config(1, Files("node-1", Pair(1))));
  TestNode plain(2);
  Introduce({&secure, &plain});
  secure.AwaitLog("refused: TLS: ");
  plain.AwaitLog("refused: not a firn peer handshake");
  EXPECT_EQ(secure.statistics().incoming_open + plain.statistics().incoming_open, 0u);
}

TEST_F(PeerTlsTest, NodesConvertOneAtATimeInBothDirections) {
  std::array configs = {Config(1, Files("node-1", Pair(1))), Config(2, Files("node-2", Pair(2)))};
  std::array<std::optional<TestNode>, 2> nodes;
  const auto restart = [&](std::size_t index, bool in_plaintext) {
    configs[index].listens_in_plaintext = in_plaintext;
    configs[index].listen = nodes[index].emplace(configs[index]).transport().address();
  };
  int words = 0;
  const auto expect_connected = [&] {
    Introduce({&*nodes[0], &*nodes[1]});
    for (const std::size_t to : {0u, 1u}) {
      TestNode& sender = *nodes[1 - to];
      const std::string word = std::to_string(++words);  // Copies of earlier ones may still arrive.
      do {
        while (!nodes[to]->has_received()) {
          sender.Send(nodes[to]->id(), PeerMessageKind::kRaft, word);
        }
      } while (nodes[to]->Take().bytes != word);
      EXPECT_EQ(sender.transport().ReachOf(nodes[to]->id()).has_tls,
                !configs[to].listens_in_plaintext);
    }
  };
  restart(0, true);
  restart(1, true);
  expect_connected();
  for (const bool in_plaintext : {false, true}) {
    for (const std::size_t index : {0u, 1u}) {
      restart(index, in_plaintext);
      expect_connected();
    }
  }
}

TEST_F(PeerTlsTest, NeverFallsBackToPlaintextWithoutAnAuthenticatedRequest) {
  TestNode one(Config(1, Files("node-1", Pair(1))));
  Hello hello = TestHello(2, 1);
  hello.listens_in_plaintext = true;
  net::RawTls three(net::RawSocket::Connect(one.transport().address()), Files("node-3", Pair(3)));
  EXPECT_TRUE(three.Write(Encode(hello)));
  one.AwaitLog("(certificate, 1 so far)");
  const net::RawSocket listener = net::RawSocket::Listen();
  one.transport().SetMembers(
      {{kTwo, {.directory = {}, .peer_address = listener.address(), .client_address = {}}}});
  for (int attempt = 0; attempt < 5; ++attempt) {
    EXPECT_NE(listener.Accept().Read(8), "FIRNPEER");
  }
}

TEST_F(PeerTlsTest, ErrorsNameUnusableFiles) {
  const net::TlsFiles good = Files("node-1", Pair(1));
  const auto error = [&](const auto& change) {
    net::TlsFiles tls = good;
    change(tls);
    return PeerTransport::Listen(Config(1, tls)).error();
  };
  const std::string missing = directory_ / "missing.pem";
  for (std::string net::TlsFiles::* file :
       {&net::TlsFiles::authority, &net::TlsFiles::certificate, &net::TlsFiles::key}) {
    const Error came = error([&](net::TlsFiles& tls) { tls.*file = missing; });
    EXPECT_EQ(came.code, ErrorCode::kIo);
    EXPECT_NE(came.context.find(missing), std::string::npos) << came.context;
  }
  const std::string garbage = directory_ / "garbage.pem";
  std::ofstream(garbage) << "-----BEGIN CERTIFICATE-----\nno\n";
  EXPECT_EQ(error([&](net::TlsFiles& tls) { tls.certificate = garbage; }).code, ErrorCode::kIo);
  const net::TlsFiles other = Files("node-2", Pair(2));
  EXPECT_EQ(error([&](net::TlsFiles& tls) { tls.key = other.key; }).code, ErrorCode::kIo);
  const Error of_other = error([&](net::TlsFiles& tls) { tls = other; });
  EXPECT_EQ(of_other.code, ErrorCode::kInvalidArgument);
  EXPECT_NE(of_other.context.find("names neither the host of 127.0.0.1:"), std::string::npos);
}

}  // namespace
}  // namespace firn::peer_tls_test
