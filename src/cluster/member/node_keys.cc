// SPDX-License-Identifier: Apache-2.0
//
// A signature covers the context, cluster and node as well as the caller's bytes, so it cannot be
// replayed for another purpose or cluster.
#include "cluster/member/node_keys.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <array>
#include <map>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "cluster/member/blocking_replica.h"
#include "db/engine.h"
#include "env/posix_file_system.h"
#include "net/log.h"
#include "net/tls/openssl.h"
#include "wal/operations.h"

namespace firn::cluster {

namespace {

constexpr char kRowKind = 'k';
constexpr std::uint8_t kRowVersion = 1;
constexpr std::size_t kPublicKeyBytes = 32;
constexpr mode_t kPrivateMode = 0600;
constexpr std::chrono::seconds kPublishMax{5};

Result<std::string> PublicKeyOf(const EVP_PKEY& key) {
  std::array<unsigned char, kPublicKeyBytes> bytes{};
  std::size_t length = bytes.size();
  if (EVP_PKEY_get_raw_public_key(&key, bytes.data(), &length) != 1 || length != bytes.size()) {
    return net::openssl::OpenSslFailed("read a public key");
  }
  return std::string(bytes.begin(), bytes.end());
}

Result<net::openssl::Key> FromPem(const std::string& path, const std::string& pem) {
  const net::openssl::Bio text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  constexpr auto kNoPassword = [](char*, int, int, void*) { return -1; };
  net::openssl::Key key(text == nullptr
                            ? nullptr
                            : PEM_read_bio_PrivateKey(text.get(), nullptr, kNoPassword, nullptr));
  ERR_clear_error();
  if (key == nullptr || EVP_PKEY_get_id(key.get()) != EVP_PKEY_ED25519) {
    return Error{ErrorCode::kCorruption,
                 path +
                     ": not an Ed25519 key; a new one replaces it, which revokes the tokens "
                     "that this node issued"};
  }
  return key;
}

Result<net::openssl::Key> ReadOrMakeKey(const std::string& path) {
  const Result<std::string> text = ReadWholeFile(*PosixFileSystem(), path);
  if (text) {
    Result<net::openssl::Key> stored = FromPem(path, *text);
    if (stored) {
      return stored;
    }
    net::Log(net::LogLevel::kWarning, "damage", {{"what", stored.error().context}});
  } else if (text.error().code != ErrorCode::kNotFound) {
    return text.error();
  }
  net::openssl::Key key(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"));
  if (key == nullptr) {
    return net::openssl::OpenSslFailed("generate the node key");
  }
  FIRN_TRY_ASSIGN(const std::string pem, net::openssl::PrivateKeyToPem(*key));
  FIRN_TRY(ReplaceFile(path, pem, kPrivateMode));
  return key;
}

std::string RowOf(NodeId node) {
  std::string name(kReservedPrefix);
  name += kRowKind;
  for (int shift = 56; shift >= 0; shift -= 8) {
    name += static_cast<char>(node.value >> shift);
  }
  return name;
}

std::string EncodeRow(const std::string& directory, const std::string& public_key) {
  std::string row(1, static_cast<char>(kRowVersion));
  PutString(row, directory);
  PutString(row, public_key);
  return row;
}

// The public key, if the row belongs to this data directory. Without a directory, any will do.
std::optional<std::string> PublicKeyIn(std::string_view row,
                                       std::optional<std::string_view> directory) {
  Decoder in(row);
  const bool is_known = in.Little<std::uint8_t>() == kRowVersion;
  const bool is_its_own = in.String() == directory || !directory;
  const std::string_view public_key = in.String();
  return in.ok() && is_known && is_its_own && public_key.size() == kPublicKeyBytes
             ? std::optional<std::string>(public_key)
             : std::nullopt;
}

Result<void> PublishRow(Replica& replica, Scheduler& scheduler, const std::string& row,
                        const std::string& value) {
  constexpr int kAttempts = 5;
  const BlockingReplica blocking{replica, scheduler, kPublishMax};
  std::string operations;
  EncodePut(operations, row, value);
  CommandReply reply;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    reply = blocking.Write(operations);
    if (reply.status != CommandStatus::kDone || reply.outcome.code != Outcome::Code::kAuthChanged) {
      break;
    }
  }
  const bool is_done = reply.status == CommandStatus::kDone;
  if (is_done && reply.outcome.code == Outcome::Code::kApplied) {
    return {};
  }
  const std::string why(is_done ? "users and roles keep changing" : Name(reply.status));
  return Error{ErrorCode::kBusy, "cannot publish this node's public key: " + why + "; try again"};
}

}  // namespace

struct NodeKeys::OwnKey {
  net::openssl::Key key;
};

struct NodeKeys::Peers {
  std::map<NodeId, std::string> public_keys;
  std::uint64_t generation = 0;
  std::chrono::nanoseconds read_at{0};

  bool Verify(NodeId node, std::string_view message, std::string_view signature) const {
    const auto found = public_keys.find(node);
    if (found == public_keys.end()) {
      return false;
    }
    const net::openssl::Key key(EVP_PKEY_new_raw_public_key(
        EVP_PKEY_ED25519, nullptr, net::openssl::Bytes(found->second), found->second.size()));
    return key != nullptr && net::openssl::Verify(*key, message, signature);
  }
};

NodeKeys::Cluster NodeKeys::ClusterOf(Replica& replica, Scheduler& scheduler) {
  return {.identity = replica.identity(),
          .members = [&replica] { return replica.Status().members; },
          .read = [&replica](const std::string& row) -> Result<std::optional<std::string>> {
            FIRN_TRY_ASSIGN(TracedRead read, replica.engine()->Get(row, {}));
            return std::move(read.value);
          },
          .write = std::bind_front(PublishRow, std::ref(replica), std::ref(scheduler))};
}

NodeKeys::NodeKeys(Cluster cluster, const std::string& directory, const Clock& clock)
    : cluster_(std::move(cluster)), path_(JoinPath(directory, kNodeKeyFileName)), clock_(clock) {}

std::string NodeKeys::Message(NodeId node, std::string_view context, std::string_view bytes) const {
  std::string message;
  PutString(message, context);
  PutLittle(message, cluster_.identity.cluster);
  PutLittle(message, node.value);
  message += bytes;
  return message;
}

Result<std::string> NodeKeys::Sign(std::string_view context, std::string_view bytes) {
  FIRN_TRY_ASSIGN(const std::shared_ptr<const OwnKey> own, GetOwnKey());
  return net::openssl::Sign(*own->key, Message(cluster_.identity.node, context, bytes));
}

// One caller prepares the key, without the mutex; others wait for it.
Result<std::shared_ptr<const NodeKeys::OwnKey>> NodeKeys::GetOwnKey() {
  {
    MutexLock lock(own_mutex_);
    while (is_preparing_) {
      own_changed_.Wait(own_mutex_);
    }
    if (own_ != nullptr) {
      return own_;
    }
    is_preparing_ = true;
  }
  Result<std::shared_ptr<const OwnKey>> prepared = PrepareOwnKey();
  MutexLock lock(own_mutex_);
  is_preparing_ = false;
  own_changed_.NotifyAll();
  if (prepared) {
    own_ = *prepared;
  }
  return prepared;
}

Result<std::shared_ptr<const NodeKeys::OwnKey>> NodeKeys::PrepareOwnKey() const {
  FIRN_TRY_ASSIGN(net::openssl::Key key, ReadOrMakeKey(path_));
  FIRN_TRY_ASSIGN(const std::string public_key, PublicKeyOf(*key));
  const std::string name = RowOf(cluster_.identity.node);
  const std::string row = EncodeRow(FormatId(cluster_.identity.directory), public_key);
  FIRN_TRY_ASSIGN(const std::optional<std::string> published, cluster_.read(name));
  if (published != row) {
    FIRN_TRY(cluster_.write(name, row));
  }
  return std::make_shared<const OwnKey>(OwnKey{.key = std::move(key)});
}

Result<bool> NodeKeys::Verify(NodeId node, std::string_view context, std::string_view bytes,
                              std::string_view signature) {
  const std::string message = Message(node, context, bytes);
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Peers> known, GetPeers());
  if (known->Verify(node, message, signature)) {
    return true;
  }
  // The node may have just joined or changed its key.
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Peers> now, RefreshPeers());
  return now->generation != known->generation && now->Verify(node, message, signature);
}

Result<bool> NodeKeys::VerifyEvenIfRemoved(NodeId node, std::string_view context,
                                           std::string_view bytes,
                                           std::string_view signature) const {
  FIRN_TRY_ASSIGN(const std::optional<std::string> row, cluster_.read(RowOf(node)));
  const std::optional<std::string> key = row ? PublicKeyIn(*row, std::nullopt) : std::nullopt;
  return key && Peers{.public_keys = {{node, *key}}}.Verify(node, Message(node, context, bytes),
                                                            signature);
}

Result<std::uint64_t> NodeKeys::Generation() {
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Peers> peers, GetPeers());
  return peers->generation;
}

std::optional<std::uint64_t> NodeKeys::GenerationInMemory() const {
  return clock_.Now() < fresh_until_.load() ? std::optional(generation_.load()) : std::nullopt;
}

// Returns null if the cache has expired.
std::shared_ptr<const NodeKeys::Peers> NodeKeys::PeersInMemory() const {
  MutexLock lock(peers_mutex_);
  const bool is_fresh = peers_ != nullptr && clock_.Now() - peers_->read_at < kRefreshInterval;
  return is_fresh ? peers_ : nullptr;
}

Result<std::shared_ptr<const NodeKeys::Peers>> NodeKeys::GetPeers() {
  std::shared_ptr<const Peers> peers = PeersInMemory();
  return peers == nullptr ? RefreshPeers() : peers;
}

Result<std::shared_ptr<const NodeKeys::Peers>> NodeKeys::RefreshPeers() {
  const auto peers = std::make_shared<Peers>();
  peers->read_at = clock_.Now();
  for (const MemberStatus& member : cluster_.members()) {
    FIRN_TRY_ASSIGN(const std::optional<std::string> row, cluster_.read(RowOf(member.id)));
    if (const auto key = row ? PublicKeyIn(*row, member.member.directory) : std::nullopt) {
      peers->public_keys[member.id] = *key;
    }
  }
  MutexLock lock(peers_mutex_);
  if (peers_ != nullptr) {
    peers->generation = peers_->generation + (peers->public_keys == peers_->public_keys ? 0 : 1);
  }
  peers_ = peers;
  generation_ = peers->generation;
  fresh_until_ = peers->read_at + kRefreshInterval;
  return peers_;
}

}  // namespace firn::cluster
