// SPDX-License-Identifier: Apache-2.0
//
// A signature covers the context, cluster and node as well as the caller's bytes, so it cannot be
// replayed for another purpose or cluster.
#include "server/services/node_key.h"

#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "env/posix_descriptor.h"
#include "env/posix_file_system.h"
#include "rpc/tls/certificates.h"
#include "wal/operations.h"

namespace firn::server {

// --- Node key.

namespace {

constexpr char kRowKind = 'k';
constexpr std::uint8_t kRowVersion = 1;
constexpr std::size_t kPublicKeyBytes = 32;
constexpr mode_t kPrivateMode = 0600;
constexpr std::chrono::seconds kPublishMax{5};

template <auto Free>
struct FreeWith {
  template <typename T>
  void operator()(T* owned) const {
    Free(owned);
  }
};
using Key = std::unique_ptr<EVP_PKEY, FreeWith<EVP_PKEY_free>>;
using KeyContext = std::unique_ptr<EVP_PKEY_CTX, FreeWith<EVP_PKEY_CTX_free>>;
using DigestContext = std::unique_ptr<EVP_MD_CTX, FreeWith<EVP_MD_CTX_free>>;
using Bio = std::unique_ptr<BIO, FreeWith<BIO_free_all>>;

const unsigned char* Bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

Error OpenSslFailed(const char* doing) {
  std::array<char, 256> text{"no reason given"};
  if (const unsigned long code = ERR_get_error(); code != 0) {
    ERR_error_string_n(code, text.data(), text.size());
  }
  ERR_clear_error();
  return {ErrorCode::kIo, std::string(doing) + ": " + text.data()};
}

Result<Key> MakeKey() {
  const KeyContext context(EVP_PKEY_CTX_new_id(EVP_PKEY_ED25519, nullptr));
  EVP_PKEY* made = nullptr;
  if (context == nullptr || EVP_PKEY_keygen_init(context.get()) != 1 ||
      EVP_PKEY_keygen(context.get(), &made) != 1) {
    return OpenSslFailed("make the key of this node");
  }
  return Key(made);
}

Result<std::string> PublicKeyOf(const EVP_PKEY& key) {
  std::array<unsigned char, kPublicKeyBytes> bytes{};
  std::size_t length = bytes.size();
  if (EVP_PKEY_get_raw_public_key(&key, bytes.data(), &length) != 1 || length != bytes.size()) {
    return OpenSslFailed("read a public key");
  }
  return std::string(bytes.begin(), bytes.end());
}

Result<std::string> ToPem(EVP_PKEY& key) {
  const Bio text(BIO_new(BIO_s_mem()));
  if (text == nullptr ||
      PEM_write_bio_PKCS8PrivateKey(text.get(), &key, nullptr, nullptr, 0, nullptr, nullptr) != 1) {
    return OpenSslFailed("write the key of this node as PEM");
  }
  char* data = nullptr;
  const long length = BIO_get_mem_data(text.get(), &data);
  return std::string(data, static_cast<std::size_t>(length));
}

Result<Key> FromPem(const std::string& path, const std::string& pem) {
  const Bio text(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  constexpr auto kNoPassword = [](char*, int, int, void*) { return -1; };
  Key key(text == nullptr ? nullptr
                          : PEM_read_bio_PrivateKey(text.get(), nullptr, kNoPassword, nullptr));
  ERR_clear_error();
  if (key == nullptr || EVP_PKEY_get_id(key.get()) != EVP_PKEY_ED25519) {
    return Error{ErrorCode::kCorruption,
                 path +
                     ": is no Ed25519 key; delete the file, and the node makes another: tokens "
                     "that it has issued end then"};
  }
  return key;
}

// Creates the file with its final mode, so it is never exposed, and renames it once complete.
Result<void> WritePrivate(const std::string& path, const std::string& content) {
  const std::string draft = path + ".new";
  if (::unlink(draft.c_str()) != 0 && errno != ENOENT) {
    return posix::SystemError("delete", draft, errno);
  }
  {
    const posix::Descriptor file(
        ::open(draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kPrivateMode));
    if (!file.valid()) {
      return posix::SystemError("create", draft, errno);
    }
    FIRN_TRY(posix::WriteAt(file.get(), draft, 0, content));
    FIRN_TRY(posix::SyncData(file.get(), draft));
  }
  if (std::rename(draft.c_str(), path.c_str()) != 0) {
    return posix::SystemError("rename to", path, errno);
  }
  return posix::SyncDirectoryAt(posix::ParentOf(path));
}

Result<Key> ReadOrMakeKey(const std::string& path) {
  const Result<std::string> text = ReadWholeFile(*PosixFileSystem(), path);
  if (text) {
    return FromPem(path, *text);
  }
  if (text.error().code != ErrorCode::kNotFound) {
    return text.error();
  }
  FIRN_TRY_ASSIGN(Key key, MakeKey());
  FIRN_TRY_ASSIGN(const std::string pem, ToPem(*key));
  FIRN_TRY(WritePrivate(path, pem));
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

// The public key, if the row belongs to this data directory.
std::optional<std::string> PublicKeyIn(std::string_view row, std::string_view directory) {
  Decoder in(row);
  const bool is_known = in.Little<std::uint8_t>() == kRowVersion;
  const bool is_its_own = in.String() == directory;
  const std::string_view public_key = in.String();
  return in.ok() && is_known && is_its_own && public_key.size() == kPublicKeyBytes
             ? std::optional<std::string>(public_key)
             : std::nullopt;
}

// Waits up to kPublishMax for a reply from the replica.
template <typename Reply>
class Answer {
 public:
  void Set(Reply reply) FIRN_EXCLUDES(mutex_) {
    MutexLock lock(mutex_);
    reply_ = std::move(reply);
    changed_.NotifyAll();
  }
  std::optional<Reply> Await() FIRN_EXCLUDES(mutex_) {
    const MonotonicClock clock;
    const std::chrono::nanoseconds limit = clock.Now() + kPublishMax;
    MutexLock lock(mutex_);
    while (!reply_ && clock.Now() < limit) {
      changed_.WaitFor(mutex_, limit - clock.Now());
    }
    return reply_;
  }

 private:
  Mutex mutex_;
  ConditionVariable changed_;
  std::optional<Reply> reply_ FIRN_GUARDED_BY(mutex_);
};

// Waits until all acknowledged writes are applied locally.
CommandStatus AwaitFresh(Replica& replica) {
  const auto read = std::make_shared<Answer<CommandStatus>>();
  replica.Read([read](CommandStatus reply) { read->Set(reply); });
  return read->Await().value_or(CommandStatus::kUnknown);
}

// With auth enabled, every write needs an author. The node itself has no user name.
Author AuthorNow(const Replica& replica) {
  const etcd::StoreState state = replica.etcd().state;
  return {.user = {}, .auth_revision = state.auth_enabled ? state.auth_revision : 0};
}

Result<void> Write(Replica& replica, const std::string& row, const std::string& value) {
  constexpr int kAttempts = 5;
  const auto operations = std::make_shared<std::string>();
  EncodePut(*operations, row, value);
  CommandReply reply;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const auto written = std::make_shared<Answer<CommandReply>>();
    replica.Submit(
        {.kind = Command::Kind::kWrite, .operations = *operations, .author = AuthorNow(replica)},
        true, [operations, written](const CommandReply& replied) { written->Set(replied); });
    reply =
        written->Await().value_or(CommandReply{.status = CommandStatus::kUnknown, .outcome = {}});
    if (reply.status == CommandStatus::kDone) {  // A follower may not have applied it yet.
      reply.status = AwaitFresh(replica);
    }
    if (reply.status != CommandStatus::kDone || reply.outcome.code != Outcome::Code::kAuthChanged) {
      break;
    }
  }
  const bool is_written =
      reply.status == CommandStatus::kDone && reply.outcome.code == Outcome::Code::kApplied;
  return is_written
             ? Result<void>()
             : Error{ErrorCode::kBusy, "the cluster did not take the public key of this node: " +
                                           std::string(reply.status == CommandStatus::kDone
                                                           ? "users and roles keep changing"
                                                           : Name(reply.status)) +
                                           "; try again"};
}

}  // namespace

struct NodeKeys::OwnKey {
  Key key;
};

struct NodeKeys::Peer {
  NodeId node;
  std::string public_key;
  Key key;
};

struct NodeKeys::Peers {
  std::vector<Peer> all;
  std::uint64_t generation = 0;
  std::chrono::nanoseconds read_at{0};

  const Peer* Find(NodeId node) const {
    const auto found = std::ranges::find(all, node, &Peer::node);
    return found == all.end() ? nullptr : &*found;
  }
  bool HasSameKeys(const Peers& other) const {
    return std::ranges::equal(all, other.all, [](const Peer& a, const Peer& b) {
      return a.node == b.node && a.public_key == b.public_key;
    });
  }
};

NodeKeys::Cluster NodeKeys::ClusterOf(Replica& replica) {
  return {.identity = replica.identity(),
          .members = [&replica] { return replica.Status().members; },
          .read = [&replica](const std::string& row) -> Result<std::optional<std::string>> {
            FIRN_TRY_ASSIGN(TracedRead read, replica.engine()->Get(row, {}));
            return std::move(read.value);
          },
          .write = [&replica](const std::string& row,
                              const std::string& value) { return Write(replica, row, value); }};
}

NodeKeys::NodeKeys(Cluster cluster, const std::string& directory, const Clock& clock)
    : cluster_(std::move(cluster)), path_(JoinPath(directory, kNodeKeyFileName)), clock_(clock) {}
NodeKeys::~NodeKeys() = default;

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
  const std::string message = Message(cluster_.identity.node, context, bytes);
  const DigestContext signing(EVP_MD_CTX_new());
  std::size_t length = 0;
  if (signing == nullptr ||
      EVP_DigestSignInit(signing.get(), nullptr, nullptr, nullptr, own->key.get()) != 1 ||
      EVP_DigestSign(signing.get(), nullptr, &length, Bytes(message), message.size()) != 1) {
    return OpenSslFailed("sign");
  }
  std::string signature(length, '\0');
  if (EVP_DigestSign(signing.get(), reinterpret_cast<unsigned char*>(signature.data()), &length,
                     Bytes(message), message.size()) != 1) {
    return OpenSslFailed("sign");
  }
  signature.resize(length);
  return signature;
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
  FIRN_TRY_ASSIGN(Key key, ReadOrMakeKey(path_));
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
  const auto is_signed_with = [&](const Peer* peer) {
    const DigestContext verifying(peer == nullptr ? nullptr : EVP_MD_CTX_new());
    const bool is_right =
        verifying != nullptr &&
        EVP_DigestVerifyInit(verifying.get(), nullptr, nullptr, nullptr, peer->key.get()) == 1 &&
        EVP_DigestVerify(verifying.get(), Bytes(signature), signature.size(), Bytes(message),
                         message.size()) == 1;
    ERR_clear_error();
    return is_right;
  };
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Peers> known, GetPeers());
  if (is_signed_with(known->Find(node))) {
    return true;
  }
  // The node may have just joined or changed its key.
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Peers> now, RefreshPeers());
  return now->generation != known->generation && is_signed_with(now->Find(node));
}

Result<std::uint64_t> NodeKeys::Generation() {
  FIRN_TRY_ASSIGN(const std::shared_ptr<const Peers> peers, GetPeers());
  return peers->generation;
}

std::optional<std::uint64_t> NodeKeys::GenerationInMemory() const {
  const std::shared_ptr<const Peers> peers = PeersInMemory();
  return peers == nullptr ? std::nullopt : std::optional(peers->generation);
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
    std::optional<std::string> public_key =
        row ? PublicKeyIn(*row, member.member.directory) : std::nullopt;
    Key key(public_key ? EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, nullptr, Bytes(*public_key),
                                                     public_key->size())
                       : nullptr);
    if (key != nullptr) {
      peers->all.push_back(
          {.node = member.id, .public_key = *std::move(public_key), .key = std::move(key)});
    }
  }
  MutexLock lock(peers_mutex_);
  if (peers_ != nullptr) {
    peers->generation = peers_->generation + (peers->HasSameKeys(*peers_) ? 0 : 1);
  }
  peers_ = peers;
  return peers_;
}

// --- Node proof.

namespace {

using google::protobuf::Message;
using std::chrono::milliseconds;

// Separates proofs from other signatures.
constexpr std::string_view kContext = "firn change of members";

enum class Signer : std::uint8_t { kMember = 1, kCertificate = 2 };

// Signed together with the cluster id and the request.
struct Statement {
  Signer signer{};
  ProofFor purpose{};
  std::uint64_t signed_at = 0;  // Milliseconds since 1970.
};

std::string Encode(const Statement& statement) {
  std::string bytes;
  PutLittle(bytes, static_cast<std::uint8_t>(statement.signer));
  PutLittle(bytes, static_cast<std::uint8_t>(statement.purpose));
  PutLittle(bytes, statement.signed_at);
  return bytes;
}

// The request type identifies the method.
std::string SignedBytes(const Statement& statement, const Message& request) {
  std::string bytes = Encode(statement);
  PutString(bytes, request.GetTypeName());
  PutString(bytes, request.SerializeAsString());
  return bytes;
}

// Only needed for certificates: NodeKeys::Sign adds the cluster id itself.
std::string WithCluster(std::uint64_t cluster, const std::string& signed_bytes) {
  std::string bytes(kContext);
  PutLittle(bytes, cluster);
  return bytes + signed_bytes;
}

Error Unfit(const std::string& why) { return {ErrorCode::kInvalidArgument, why}; }

Result<Statement> DecodeStatement(Decoder& in) {
  const auto signer = in.Little<std::uint8_t>();
  const auto purpose = in.Little<std::uint8_t>();
  const auto signed_at = in.Little<std::uint64_t>();
  if (!in.ok() || (signer != 1 && signer != 2) || purpose > 1) {
    return Unfit("the node's proof cannot be read");
  }
  return Statement{.signer = static_cast<Signer>(signer),
                   .purpose = static_cast<ProofFor>(purpose),
                   .signed_at = signed_at};
}

Result<void> CheckTime(std::uint64_t signed_at, const Clock& clock) {
  const auto now = static_cast<std::uint64_t>(clock.UnixNow().count());
  const std::uint64_t apart = std::max(now, signed_at) - std::min(now, signed_at);
  constexpr auto kMax = static_cast<std::uint64_t>(milliseconds(NodeProofs::kToleranceMax).count());
  if (apart > kMax) {
    return Unfit("the node's proof was made " + std::to_string(apart / 1'000) + " s " +
                 (now > signed_at ? "ago" : "from now") +
                 " by the clock here: set the clocks of both machines");
  }
  return {};
}

}  // namespace

bool NodeProof::IsOf(NodeId member, const std::string& address) const {
  return certificate_ == nullptr ? member == member_ : NamesNode(*certificate_, member, address);
}

bool NodeProof::IsOfNewcomer(const std::string& address) const {
  return certificate_ != nullptr && IsOfNode(*certificate_, address);
}

std::string NodeProof::name() const {
  return certificate_ == nullptr ? "node " + std::to_string(member_.value) : "a node's certificate";
}

Result<std::string> ProveAsNewcomer(const TlsFiles& peer_tls, std::uint64_t cluster,
                                    const Message& request, const Clock& clock) {
  if (!peer_tls.is_on()) {
    return std::string();
  }
  PemPair signer;
  FIRN_TRY_ASSIGN(signer.certificate, ReadWholeFile(*PosixFileSystem(), peer_tls.certificate));
  FIRN_TRY_ASSIGN(signer.key, ReadWholeFile(*PosixFileSystem(), peer_tls.key));
  const Statement statement{.signer = Signer::kCertificate,
                            .purpose = ProofFor::kItself,
                            .signed_at = static_cast<std::uint64_t>(clock.UnixNow().count())};
  FIRN_TRY_ASSIGN(
      const CertifiedSignature made,
      SignWithCertificate(signer, WithCluster(cluster, SignedBytes(statement, request))));
  std::string proof = Encode(statement);
  PutString(proof, made.signature);
  for (const std::string& certificate : made.chain) {
    PutString(proof, certificate);
  }
  return proof;
}

Result<std::string> NodeProofs::Prove(const Message& request, ProofFor purpose) const {
  const Statement statement{
      .signer = Signer::kMember,
      .purpose = purpose,
      .signed_at = static_cast<std::uint64_t>(setup_.clock.UnixNow().count())};
  FIRN_TRY_ASSIGN(const std::string signature,
                  setup_.keys.Sign(kContext, SignedBytes(statement, request)));
  std::string proof = Encode(statement);
  PutString(proof, signature);
  PutLittle(proof, setup_.identity.node.value);
  return proof;
}

Result<std::shared_ptr<const NodeProof>> NodeProofs::Check(const Message& request,
                                                           std::string_view proof) const {
  Decoder in(proof);
  FIRN_TRY_ASSIGN(const Statement statement, DecodeStatement(in));
  FIRN_TRY(CheckTime(statement.signed_at, setup_.clock));
  const std::string signature(in.String());
  const std::string signed_bytes = SignedBytes(statement, request);
  if (statement.signer == Signer::kMember) {
    const NodeId member{in.Little<std::uint64_t>()};
    FIRN_TRY_ASSIGN(const bool is_right,
                    setup_.keys.Verify(member, kContext, signed_bytes, signature));
    if (!in.ok() || !is_right) {
      return Unfit("node " + std::to_string(member.value) + " has not signed this request");
    }
    return std::make_shared<const NodeProof>(member, statement.purpose);
  }
  if (setup_.peer_authority.empty() || statement.purpose != ProofFor::kItself) {
    return Unfit("nodes have no certificates here, and so none to join with");
  }
  CertifiedSignature made{.chain = {}, .signature = signature};
  while (in.ok() && !in.done()) {
    made.chain.emplace_back(in.String());
  }
  FIRN_TRY_ASSIGN(const std::string authorities,
                  ReadWholeFile(*PosixFileSystem(), setup_.peer_authority));
  FIRN_TRY_ASSIGN(
      std::shared_ptr<const x509_st> signer,
      CheckSignature(authorities, made, WithCluster(setup_.identity.cluster, signed_bytes)));
  return std::make_shared<const NodeProof>(std::move(signer));
}

}  // namespace firn::server
