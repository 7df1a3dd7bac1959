// SPDX-License-Identifier: Apache-2.0
//
// `firn etcd` migrates data from and to etcd and fetches auth tokens, through the etcd API port.
#include <google/protobuf/message_lite.h>
#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/security/credentials.h>
#include <termios.h>
#include <unistd.h>

#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/random.h"
#include "base/saved_text.h"
#include "cli/atomic_file.h"
#include "cli/command_line.h"
#include "cli/input.h"
#include "client/metadata.h"
#include "env/posix_file_system.h"
#include "etcd/auth.pb.h"
#include "etcd/bolt.h"
#include "etcd/command.h"
#include "etcd/import.pb.h"
#include "etcd/kv.pb.h"
#include "etcd/lease.pb.h"
#include "etcd/rpc.pb.h"
#include "firn/result.h"

namespace firn::cli {

namespace {

// --- Connection.

Result<std::string> ReadPemFile(const std::string& path) {
  if (path.empty()) {
    return std::string();
  }
  FIRN_TRY_ASSIGN(const std::string saved, ReadWholeFile(*PosixFileSystem(), path));
  return DecodeSavedText(saved);
}

grpc::ByteBuffer ToBytes(const google::protobuf::MessageLite& message) {
  const grpc::Slice slice(message.SerializeAsString());
  return {&slice, 1};
}

bool FromBytes(const grpc::ByteBuffer& bytes, google::protobuf::MessageLite& message) {
  grpc::Slice slice;
  return bytes.DumpToSingleSlice(&slice).ok() &&
         message.ParseFromArray(slice.begin(), static_cast<int>(slice.size()));
}

// Reads a line from standard input, with terminal echo disabled.
Result<std::string> ReadPassword(const std::string& user) {
  termios before{};
  const bool is_terminal = ::tcgetattr(STDIN_FILENO, &before) == 0;
  if (is_terminal) {
    std::fprintf(stderr, "Password for %s: ", user.c_str());
    termios silent = before;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO | ISIG);  // A signal would leave echo off.
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
  }
  FIRN_TRY_ASSIGN(InputLines lines, InputLines::Open("-", stdin));
  Result<std::optional<std::string>> password = lines.Next();
  if (is_terminal) {
    ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    std::fputc('\n', stderr);
  }
  FIRN_TRY(password);
  if (!*password) {
    return Error{ErrorCode::kInvalidArgument, "no password for " + user + " on standard input"};
  }
  return **std::move(password);
}

// A blocking client for the etcd API. Not thread-safe.
class EtcdConnection {
 public:
  EtcdConnection(std::string endpoint, const std::shared_ptr<grpc::Channel>& channel)
      : endpoint_(std::move(endpoint)), stub_(channel) {}

  ~EtcdConnection() {
    queue_.Shutdown();
    void* tag = nullptr;
    bool ok = false;
    while (queue_.Next(&tag, &ok)) {
    }
  }

  // Empty before Authenticate.
  const std::string& token() const { return token_; }

  // `user` is "name" or "name:password". A CR or byte order mark is usually an editor's addition,
  // but the account may have been created with it, so the exact text gets a second attempt.
  Result<void> Authenticate(const std::string& user) {
    const std::size_t colon = user.find(':');
    const std::string name = user.substr(0, colon);
    FIRN_TRY_ASSIGN(const std::string password,
                    colon == std::string::npos ? ReadPassword(user) : user.substr(colon + 1));
    const std::string plain_name = DecodeSavedLine(name);
    const std::string plain_password = DecodeSavedLine(password);
    Result<void> first = LogIn(plain_name, plain_password);
    const bool is_worth_retrying = !first && first.error().code == ErrorCode::kInvalidArgument &&
                                   (name != plain_name || password != plain_password) &&
                                   !HasUtf16Mark(password);
    return is_worth_retrying && LogIn(name, password) ? Result<void>() : std::move(first);
  }

  // Parses each response into `response` and calls `on_response`.
  Result<void> Call(
      const std::string& method, const google::protobuf::MessageLite& request,
      google::protobuf::MessageLite& response,
      const std::function<Result<void>()>& on_response = [] { return Result<void>(); }) {
    grpc::ClientContext context;
    if (!token_.empty()) {
      context.AddMetadata("token", token_);
    }
    const auto done = [this] {
      void* tag = nullptr;
      bool ok = false;
      return queue_.Next(&tag, &ok) && ok;
    };
    const auto call = stub_.PrepareCall(&context, method, &queue_);
    call->StartCall(this);
    if (done()) {
      call->WriteLast(ToBytes(request), {}, this);
      done();
    }
    Result<void> handled;
    for (bool has_more = true; has_more && handled;) {
      grpc::ByteBuffer bytes;
      call->Read(&bytes, this);
      has_more = done();
      if (has_more) {
        handled = FromBytes(bytes, response)
                      ? on_response()
                      : Error{ErrorCode::kIo, endpoint_ + ": malformed response to " + method};
      }
    }
    if (!handled) {
      context.TryCancel();
    }
    grpc::Status status;
    call->Finish(&status, this);
    done();
    FIRN_TRY(handled);
    const std::string text = endpoint_ + ": " + status.error_message();
    switch (status.error_code()) {
      case grpc::StatusCode::OK: return {};
      case grpc::StatusCode::UNAUTHENTICATED:
      case grpc::StatusCode::PERMISSION_DENIED:
      case grpc::StatusCode::INVALID_ARGUMENT:
        return Error{ErrorCode::kInvalidArgument,
                     method.ends_with("/Authenticate")
                         ? text
                         : text + "; if users are enabled, --user must have the root role"};
      case grpc::StatusCode::UNAVAILABLE:
        return Error{ErrorCode::kIo, text + "; set --endpoint to a node's --etcd-listen address"};
      default: return Error{ErrorCode::kIo, text};
    }
  }

 private:
  Result<void> LogIn(const std::string& name, const std::string& password) {
    etcdserverpb::AuthenticateRequest request;
    request.set_name(name);
    request.set_password(password);
    etcdserverpb::AuthenticateResponse response;
    FIRN_TRY(Call("/etcdserverpb.Auth/Authenticate", request, response));
    if (const Result<void> valid = client::CheckMetadata("token", response.token()); !valid) {
      return Error{ErrorCode::kIo, endpoint_ + ": " + valid.error().context};
    }
    token_ = response.token();
    return {};
  }

  const std::string endpoint_;
  grpc::GenericStub stub_;
  grpc::CompletionQueue queue_;
  std::string token_;
};

// Declares the connection flags, and sets an action that runs after authenticating.
void RunConnected(const Command& command, std::function<Result<int>(EtcdConnection&)> action) {
  const auto& endpoint =
      command.Option<std::string>("--endpoint", "Address of a node's etcd API", "127.0.0.1:2379");
  const auto& user = command.Option(
      "--user", "NAME (password read from standard input) or NAME:PASSWORD (visible in ps)");
  const auto& authority = command.Option("--tls-ca", "Use TLS with this CA bundle (PEM)");
  const auto& certificate = command.Option("--tls-cert", "Client certificate file (PEM)");
  const auto& key = command.Option("--tls-key", "Client private key file (PEM)");
  command.Run([&, action = std::move(action)]() -> Result<int> {
    KeepNewFilesPrivate();
    std::shared_ptr<grpc::ChannelCredentials> credentials = grpc::InsecureChannelCredentials();
    if (!authority.empty() || !certificate.empty()) {
      grpc::SslCredentialsOptions options;
      FIRN_TRY_ASSIGN(options.pem_root_certs, ReadPemFile(authority));
      FIRN_TRY_ASSIGN(options.pem_cert_chain, ReadPemFile(certificate));
      FIRN_TRY_ASSIGN(options.pem_private_key, ReadPemFile(key));
      credentials = grpc::SslCredentials(options);
    }
    grpc::ChannelArguments channel;
    channel.SetMaxReceiveMessageSize(-1);
    EtcdConnection connection(endpoint, grpc::CreateCustomChannel(endpoint, credentials, channel));
    if (!user.empty()) {
      FIRN_TRY(connection.Authenticate(user));
    }
    return action(connection);
  });
}

// --- Import.

// Batch size of one import command.
constexpr std::size_t kImportBatchBytes = std::size_t{512} << 10;
constexpr std::size_t kImportBatchKeys = 2'000;

constexpr std::uint64_t kRevisionBumpMax = std::uint64_t{1} << 52;

std::uint64_t FromBigEndian(std::string_view bytes) {
  std::uint64_t value = 0;
  for (const char byte : bytes.substr(0, sizeof value)) {
    value = value << 8 | static_cast<std::uint8_t>(byte);
  }
  return value;
}

Error Unreadable(const std::string& bucket) {
  return {ErrorCode::kCorruption,
          "etcd snapshot: malformed record in bucket " + bucket + "; take a new snapshot"};
}

// Replays an etcd snapshot into a cluster in revision order.
class Importer {
 public:
  Importer(EtcdConnection& connection, const etcd::BoltReader& snapshot)
      : connection_(connection), snapshot_(snapshot) {}

  Result<void> Run(std::uint64_t revision_bump) {
    FIRN_TRY(snapshot_.VisitBucket("meta", [this](std::string_view key, std::string_view value) {
      if (key == "finishedCompactRev" || key == "scheduledCompactRev") {
        compacted_ = std::max(compacted_, FromBigEndian(value));
      }
      return Result<void>();
    }));
    FIRN_TRY(Propose(etcd::Import{.begins = true, .revisions = {}}));
    FIRN_TRY(snapshot_.VisitBucket("key", [this](std::string_view key, std::string_view value) {
      return AddChange(key, value);
    }));
    FIRN_TRY(Flush(compacted_ >= last_revision_ ? compacted_ : 0));
    if (revision_bump != 0) {
      compacted_ = last_revision() + revision_bump;
      FIRN_TRY(Flush(compacted_));
    }
    // Import leases after keys. If a lease expired mid-import, its later keys would never expire.
    FIRN_TRY(ImportBucket<leasepb::Lease>("lease"));
    return ImportUsers();
  }

  std::uint64_t key_count() const { return key_count_; }
  std::uint64_t last_revision() const { return std::max(last_revision_, compacted_); }

 private:
  // One change in a buffered revision.
  struct Key {
    bool is_delete = false;
    mvccpb::KeyValue value;
  };
  struct Revision {
    std::uint64_t number = 0;
    std::vector<Key> keys;
  };

  Result<void> Propose(const etcd::Command& command) {
    v1::ImportRequest request;
    request.set_command(etcd::Encode(command));
    v1::ImportResponse response;
    FIRN_TRY(connection_.Call("/firn.v1.EtcdService/Import", request, response));
    return response.refusal().empty() ? Result<void>()
                                      : Error{ErrorCode::kAlreadyExists, response.refusal()};
  }

  template <typename Message>
  Result<void> ImportBucket(const std::string& bucket) {
    return snapshot_.VisitBucket(bucket, [&](std::string_view, std::string_view value) {
      Message message;
      return message.ParseFromArray(value.data(), static_cast<int>(value.size()))
                 ? ImportRecord(message)
                 : Unreadable(bucket);
    });
  }

  Result<void> ImportRecord(const leasepb::Lease& lease) {
    return Propose(etcd::Grant{.lease = static_cast<std::uint64_t>(lease.id()),
                               .seconds = static_cast<std::uint64_t>(lease.ttl())});
  }

  Result<void> AddChange(std::string_view name, std::string_view value) {
    Key key{.is_delete = name.ends_with('t') && name.size() > 17, .value = {}};
    if (name.size() < 17 ||
        !key.value.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
      return Unreadable("key");
    }
    const std::uint64_t revision = FromBigEndian(name);
    if (revision != last_revision_) {
      const bool ends_compacted = compacted_ >= last_revision_ && compacted_ < revision;
      if (ends_compacted && compacted_ > 0) {
        FIRN_TRY(Flush(compacted_));
      } else if (bytes_ > kImportBatchBytes || keys_ > kImportBatchKeys) {
        FIRN_TRY(Flush(0));
      }
      pending_.push_back({.number = revision, .keys = {}});
      last_revision_ = revision;
    }
    bytes_ += value.size();
    ++keys_;
    ++key_count_;
    pending_.back().keys.push_back(std::move(key));
    return {};
  }

  // A revision is sent in a single request, however many keys it deleted.
  Error WithAdviceOnSize(Error error) const {
    error.context += "; revision " + std::to_string(last_revision_) + " changes " +
                     std::to_string(pending_.back().keys.size()) +
                     " keys: compact past it before taking the snapshot, or raise "
                     "--etcd-request-max, then import into a new cluster";
    return error;
  }

  Result<void> Flush(std::uint64_t compacted) {
    etcd::Import import{.revisions = {}, .compacted = compacted};
    for (const Revision& revision : pending_) {
      import.revisions.push_back({.number = revision.number, .keys = {}});
      for (const Key& key : revision.keys) {
        import.revisions.back().keys.push_back(
            {.is_delete = key.is_delete,
             .key = key.value.key(),
             .create_revision = static_cast<std::uint64_t>(key.value.create_revision()),
             .version = static_cast<std::uint64_t>(key.value.version()),
             .lease = static_cast<std::uint64_t>(key.value.lease()),
             .value = key.value.value()});
      }
    }
    if (!pending_.empty() || compacted != 0) {
      if (const Result<void> sent = Propose(import); !sent) {
        return keys_ > 2 * kImportBatchKeys ? WithAdviceOnSize(sent.error()) : sent.error();
      }
    }
    pending_.clear();
    bytes_ = 0;
    keys_ = 0;
    return {};
  }

  Result<void> ImportRecord(const authpb::Role& role) {
    using Kind = etcd::ChangeAuth::Kind;
    FIRN_TRY(Propose(etcd::ChangeAuth{.kind = Kind::kAddRole, .name = role.name()}));
    for (const authpb::Permission& permission : role.keypermission()) {
      FIRN_TRY(Propose(etcd::ChangeAuth{
          .kind = Kind::kGrantPermission,
          .name = role.name(),
          .keys = {.key = permission.key(), .end = permission.range_end()},
          .permission = static_cast<etcd::Permission::Kind>(permission.permtype())}));
    }
    return {};
  }

  Result<void> ImportRecord(const authpb::User& user) {
    using Kind = etcd::ChangeAuth::Kind;
    FIRN_TRY(Propose(
        etcd::ChangeAuth{.kind = Kind::kAddUser, .name = user.name(), .text = user.password()}));
    for (const std::string& role : user.roles()) {
      FIRN_TRY(
          Propose(etcd::ChangeAuth{.kind = Kind::kGrantRole, .name = user.name(), .text = role}));
    }
    return {};
  }

  // Runs last, because enabling authentication blocks anonymous requests.
  Result<void> ImportUsers() {
    FIRN_TRY(ImportBucket<authpb::Role>("authRoles"));
    FIRN_TRY(ImportBucket<authpb::User>("authUsers"));
    bool is_enabled = false;
    FIRN_TRY(snapshot_.VisitBucket("auth", [&](std::string_view key, std::string_view value) {
      is_enabled = is_enabled || (key == "authEnabled" && value == "\1");
      return Result<void>();
    }));
    if (!is_enabled) {
      return {};
    }
    std::string secret;
    for (int i = 0; i < 4; ++i) {
      PutLittle(secret, EntropySeed());
    }
    return Propose(etcd::ChangeAuth{.kind = etcd::ChangeAuth::Kind::kEnable, .text = secret});
  }

  EtcdConnection& connection_;
  const etcd::BoltReader& snapshot_;
  std::uint64_t compacted_ = 0;
  std::uint64_t last_revision_ = 1;  // An empty store is at revision 1.
  std::vector<Revision> pending_;
  std::size_t bytes_ = 0;
  std::size_t keys_ = 0;
  std::uint64_t key_count_ = 0;
};

// --- Commands.

void AddEtcdImport(const Command& parent) {
  const Command command = parent.Add("import", "Import an etcd snapshot into an empty cluster");
  const auto& path = command.Required("FILE", "Snapshot file");
  const auto& revision_bump = command.Option<std::uint64_t>(
      "--bump-revision",
      "Skip this many revisions and mark the history as compacted; use it if "
      "clients have seen writes after the snapshot",
      0, CLI::Range(std::uint64_t{0}, kRevisionBumpMax).description(""));
  RunConnected(command, [&](EtcdConnection& connection) -> Result<int> {
    FIRN_TRY_ASSIGN(std::unique_ptr<ReadableFile> file, PosixFileSystem()->OpenReadable(path));
    FIRN_TRY_ASSIGN(const etcd::BoltReader snapshot,
                    etcd::BoltReader::Open(std::shared_ptr<const ReadableFile>(std::move(file))));
    Importer importer(connection, snapshot);
    FIRN_TRY(importer.Run(revision_bump));
    std::printf("%s: %llu changes up to revision %llu\n", path.c_str(),
                static_cast<unsigned long long>(importer.key_count()),
                static_cast<unsigned long long>(importer.last_revision()));
    return kOk;
  });
}

void AddEtcdExport(const Command& parent) {
  const Command command = parent.Add("export", "Save a snapshot that etcd can restore");
  const auto& path = command.Required("FILE", "Output file");
  const bool& force = command.Flag("--force", "Overwrite an existing file");
  RunConnected(command, [&](EtcdConnection& connection) -> Result<int> {
    FIRN_TRY_ASSIGN(AtomicFile file, AtomicFile::Begin(path, force));
    etcdserverpb::SnapshotResponse response;
    FIRN_TRY(connection.Call("/etcdserverpb.Maintenance/Snapshot", etcdserverpb::SnapshotRequest(),
                             response, [&] { return file.Append(response.blob()); }));
    FIRN_TRY(file.Finish());
    std::printf("%s: revision %lld\n", path.c_str(),
                static_cast<long long>(response.header().revision()));
    return kOk;
  });
}

}  // namespace

void AddEtcdCommands(const Command& firn) {
  const Command parent =
      firn.Add("etcd", "Run in place of etcd, migrate data, or get an auth token", R"(Examples:
  etcdctl snapshot save etcd.db; firn etcd import etcd.db
  export FIRN_CLIENT_TOKEN=$(firn etcd token --user root:secret); firn backup monday.firn
  firn etcd export firn.db; etcdutl snapshot restore firn.db --data-dir new.etcd

The node must run with --etcd-listen. Snapshots contain keys with their revisions, leases, users and
roles. If authentication is enabled, import and export need a user with the root role.)");
  // Only for the help: RunIfEtcdServe parses and runs this command.
  const Command serve = parent.Add("serve", "Run a node with etcd's flags", R"(Examples:
  firn etcd serve                             clients on localhost:2379, data in ./default.etcd
  firn etcd serve --config-file /etc/etcd/etcd.yaml --dry-run
  firn etcd serve --data-dir /var/lib/etcd --auto-compaction-retention 1h --firn-memory 1GiB

Accepts the flags, ETCD_* variables and configuration file of etcd 3.4 to 3.7. A link named etcd
runs this command too. Flags without a meaning in Firn are logged and ignored; unsupported ones are
refused. Pass any setting of `firn serve` as --firn-NAME. FIRN_* variables are not read.)");
  serve.Flag("--dry-run", "Print the resulting Firn settings and exit");
  serve.Flag("--version", "Print the etcd version that Firn reports");
  AddEtcdImport(parent);
  AddEtcdExport(parent);
  const Command token = parent.Add("token", "Log in and print an auth token");
  RunConnected(token, [](EtcdConnection& connection) {
    std::puts(connection.token().c_str());
    return kOk;
  });
  token.app().get_option("--user")->required();
}

}  // namespace firn::cli
