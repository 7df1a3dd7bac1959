// SPDX-License-Identifier: Apache-2.0
#include "cli/etcd_verbs.h"

#include <google/protobuf/message_lite.h>
#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/security/credentials.h>
#include <termios.h>
#include <unistd.h>
#include <CLI/CLI.hpp>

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
#include "cli/atomic_file.h"
#include "cli/commands.h"
#include "cli/input.h"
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

// --- Connection.
//
// A blocking client for the etcd API. Not thread-safe.

class EtcdConnection {
 public:
  // Authenticates if a user is given. Errors suggest a fix.
  static Result<std::unique_ptr<EtcdConnection>> Open(const EtcdArguments& arguments);
  ~EtcdConnection();
  EtcdConnection(const EtcdConnection&) = delete;
  EtcdConnection& operator=(const EtcdConnection&) = delete;

  // Empty if no user was given.
  const std::string& token() const { return token_; }

  Result<void> Call(const std::string& method, const google::protobuf::MessageLite& request,
                    google::protobuf::MessageLite& response);
  // Parses each streamed message into `response` and calls `take`.
  Result<void> Receive(const std::string& method, const google::protobuf::MessageLite& request,
                       google::protobuf::MessageLite& response,
                       const std::function<Result<void>()>& take);

 private:
  EtcdConnection(std::string endpoint, const std::shared_ptr<grpc::Channel>& channel)
      : endpoint_(std::move(endpoint)), stub_(channel) {}

  Result<void> SignIn(const std::string& user);

  const std::string endpoint_;
  grpc::GenericStub stub_;
  grpc::CompletionQueue queue_;
  std::string token_;
};

namespace {

Result<std::string> ReadPemFile(const std::string& path) {
  return path.empty() ? Result<std::string>(std::string())
                      : ReadWholeFile(*PosixFileSystem(), path);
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
Result<std::string> AskPassword(const std::string& user) {
  termios before{};
  const bool is_terminal = ::tcgetattr(STDIN_FILENO, &before) == 0;
  if (is_terminal) {
    std::fprintf(stderr, "Password of %s: ", user.c_str());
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
    return Error{ErrorCode::kInvalidArgument,
                 "standard input is empty: write the password of " + user + " to it"};
  }
  return **std::move(password);
}

}  // namespace

Result<std::unique_ptr<EtcdConnection>> EtcdConnection::Open(const EtcdArguments& arguments) {
  std::shared_ptr<grpc::ChannelCredentials> credentials = grpc::InsecureChannelCredentials();
  if (!arguments.authority.empty() || !arguments.certificate.empty()) {
    grpc::SslCredentialsOptions options;
    FIRN_TRY_ASSIGN(options.pem_root_certs, ReadPemFile(arguments.authority));
    FIRN_TRY_ASSIGN(options.pem_cert_chain, ReadPemFile(arguments.certificate));
    FIRN_TRY_ASSIGN(options.pem_private_key, ReadPemFile(arguments.key));
    credentials = grpc::SslCredentials(options);
  }
  grpc::ChannelArguments channel;
  channel.SetMaxReceiveMessageSize(-1);
  std::unique_ptr<EtcdConnection> connection(new EtcdConnection(
      arguments.endpoint, grpc::CreateCustomChannel(arguments.endpoint, credentials, channel)));
  if (!arguments.user.empty()) {
    FIRN_TRY(connection->SignIn(arguments.user));
  }
  return connection;
}

EtcdConnection::~EtcdConnection() {
  queue_.Shutdown();
  void* tag = nullptr;
  bool ok = false;
  while (queue_.Next(&tag, &ok)) {
  }
}

Result<void> EtcdConnection::SignIn(const std::string& user) {
  const std::size_t colon = user.find(':');
  etcdserverpb::AuthenticateRequest request;
  request.set_name(user.substr(0, colon));
  if (colon == std::string::npos) {
    FIRN_TRY_ASSIGN(*request.mutable_password(), AskPassword(user));
  } else {
    request.set_password(user.substr(colon + 1));
  }
  etcdserverpb::AuthenticateResponse response;
  FIRN_TRY(Call("/etcdserverpb.Auth/Authenticate", request, response));
  token_ = response.token();
  return {};
}

Result<void> EtcdConnection::Call(const std::string& method,
                                  const google::protobuf::MessageLite& request,
                                  google::protobuf::MessageLite& response) {
  return Receive(method, request, response, [] { return Result<void>(); });
}

Result<void> EtcdConnection::Receive(const std::string& method,
                                     const google::protobuf::MessageLite& request,
                                     google::protobuf::MessageLite& response,
                                     const std::function<Result<void>()>& take) {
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
  Result<void> taken;
  for (bool has_more = true; has_more && taken;) {
    grpc::ByteBuffer bytes;
    call->Read(&bytes, this);
    has_more = done();
    if (has_more) {
      taken = FromBytes(bytes, response)
                  ? take()
                  : Error{ErrorCode::kIo, endpoint_ + ": this is no answer of " + method};
    }
  }
  if (!taken) {
    context.TryCancel();
  }
  grpc::Status status;
  call->Finish(&status, this);
  done();
  FIRN_TRY(taken);
  if (!status.ok()) {
    const bool is_of_user = status.error_code() == grpc::StatusCode::UNAUTHENTICATED ||
                            status.error_code() == grpc::StatusCode::PERMISSION_DENIED ||
                            status.error_code() == grpc::StatusCode::INVALID_ARGUMENT;
    if (is_of_user) {
      return Error{ErrorCode::kInvalidArgument,
                   endpoint_ + ": " + status.error_message() +
                       (method.ends_with("/Authenticate")
                            ? ""
                            : "; --user NAME:PASSWORD has to name a user with the role root, once "
                              "users are enabled")};
    }
    return Error{ErrorCode::kIo, endpoint_ + ": " + status.error_message() +
                                     (status.error_code() == grpc::StatusCode::UNAVAILABLE
                                          ? "; name the address that `firn serve --etcd-listen` "
                                            "has, with --endpoint"
                                          : "")};
  }
  return {};
}

// --- Commands.

namespace {

constexpr const char* kExamples =
    R"(Examples:
  etcdctl snapshot save etcd.db; firn etcd import etcd.db
  export FIRN_CLIENT_TOKEN=$(firn etcd token --user root:secret); firn backup monday.firn
  firn etcd export firn.db; etcdutl snapshot restore firn.db --data-dir new.etcd

Import fills an empty cluster with keys, their revisions, leases, users and roles. Export writes a
file that etcd restores from. All talk to a node that was started with --etcd-listen.)";

// Batch size of one import command.
constexpr std::size_t kBytesAtOnce = std::size_t{512} << 10;
constexpr std::size_t kKeysAtOnce = 2'000;

constexpr std::uint64_t kRevisionBumpMax = std::uint64_t{1} << 52;

std::uint64_t FromBigEndian(std::string_view bytes) {
  std::uint64_t value = 0;
  for (const char byte : bytes.substr(0, sizeof value)) {
    value = value << 8 | static_cast<std::uint8_t>(byte);
  }
  return value;
}

Error Unreadable(const std::string& what) {
  return {ErrorCode::kCorruption, "snapshot of etcd: " + what + " cannot be read; take another"};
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
    FIRN_TRY(Say(etcd::Import{.begins = true, .revisions = {}}));
    FIRN_TRY(snapshot_.VisitBucket(
        "key", [this](std::string_view key, std::string_view value) { return Take(key, value); }));
    FIRN_TRY(Send(compacted_ >= last_revision_ ? compacted_ : 0));
    if (revision_bump != 0) {
      compacted_ = last_revision() + revision_bump;
      FIRN_TRY(Send(compacted_));
    }
    // Import leases after keys. If a lease expired mid-import, its later keys would never expire.
    FIRN_TRY(ImportLeases());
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

  Result<void> Say(const etcd::Command& command) {
    v1::ImportRequest request;
    request.set_command(etcd::Encode(command));
    v1::ImportResponse response;
    FIRN_TRY(connection_.Call("/firn.v1.EtcdService/Import", request, response));
    return response.refusal().empty() ? Result<void>()
                                      : Error{ErrorCode::kAlreadyExists, response.refusal()};
  }

  Result<void> ImportLeases() {
    return snapshot_.VisitBucket(
        "lease", [this](std::string_view, std::string_view value) -> Result<void> {
          leasepb::Lease lease;
          if (!lease.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
            return Unreadable("a lease");
          }
          return Say(etcd::Grant{.lease = static_cast<std::uint64_t>(lease.id()),
                                 .seconds = static_cast<std::uint64_t>(lease.ttl())});
        });
  }

  Result<void> Take(std::string_view name, std::string_view value) {
    Key key{.is_delete = name.ends_with('t') && name.size() > 17, .value = {}};
    if (name.size() < 17 ||
        !key.value.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
      return Unreadable("a key");
    }
    const std::uint64_t revision = FromBigEndian(name);
    if (revision != last_revision_) {
      const bool ends_compacted = compacted_ >= last_revision_ && compacted_ < revision;
      if (ends_compacted && compacted_ > 0) {
        FIRN_TRY(Send(compacted_));
      } else if (bytes_ > kBytesAtOnce || keys_ > kKeysAtOnce) {
        FIRN_TRY(Send(0));
      }
      gathered_.push_back({.number = revision, .keys = {}});
      last_revision_ = revision;
    }
    bytes_ += value.size();
    ++keys_;
    ++key_count_;
    gathered_.back().keys.push_back(std::move(key));
    return {};
  }

  // A revision is sent in a single request, however many keys it deleted.
  Error WithAdviceOnSize(Error error) const {
    error.context += "; revision " + std::to_string(last_revision_) + " changes " +
                     std::to_string(gathered_.back().keys.size()) +
                     " keys: compact past it before taking the snapshot, or raise "
                     "--etcd-request-max, then import into a new cluster";
    return error;
  }

  Result<void> Send(std::uint64_t compacted) {
    etcd::Import import{.revisions = {}, .compacted = compacted};
    for (const Revision& revision : gathered_) {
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
    if (!gathered_.empty() || compacted != 0) {
      if (const Result<void> said = Say(import); !said) {
        return keys_ > 2 * kKeysAtOnce ? WithAdviceOnSize(said.error()) : said.error();
      }
    }
    gathered_.clear();
    bytes_ = 0;
    keys_ = 0;
    return {};
  }

  Result<void> ImportRole(const authpb::Role& role) {
    using Kind = etcd::ChangeAuth::Kind;
    FIRN_TRY(Say(etcd::ChangeAuth{.kind = Kind::kAddRole, .name = role.name()}));
    for (const authpb::Permission& permission : role.keypermission()) {
      FIRN_TRY(Say(etcd::ChangeAuth{
          .kind = Kind::kGrantPermission,
          .name = role.name(),
          .keys = {.key = permission.key(), .end = permission.range_end()},
          .permission = static_cast<etcd::Permission::Kind>(permission.permtype())}));
    }
    return {};
  }

  Result<void> ImportUser(const authpb::User& user) {
    using Kind = etcd::ChangeAuth::Kind;
    FIRN_TRY(Say(
        etcd::ChangeAuth{.kind = Kind::kAddUser, .name = user.name(), .text = user.password()}));
    for (const std::string& role : user.roles()) {
      FIRN_TRY(Say(etcd::ChangeAuth{.kind = Kind::kGrantRole, .name = user.name(), .text = role}));
    }
    return {};
  }

  // Runs last, because enabling authentication blocks anonymous requests.
  Result<void> ImportUsers() {
    FIRN_TRY(snapshot_.VisitBucket(
        "authRoles", [this](std::string_view, std::string_view value) -> Result<void> {
          authpb::Role role;
          return role.ParseFromArray(value.data(), static_cast<int>(value.size()))
                     ? ImportRole(role)
                     : Unreadable("a role");
        }));
    FIRN_TRY(snapshot_.VisitBucket(
        "authUsers", [this](std::string_view, std::string_view value) -> Result<void> {
          authpb::User user;
          return user.ParseFromArray(value.data(), static_cast<int>(value.size()))
                     ? ImportUser(user)
                     : Unreadable("a user");
        }));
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
    return Say(etcd::ChangeAuth{.kind = etcd::ChangeAuth::Kind::kEnable, .text = secret});
  }

  EtcdConnection& connection_;
  const etcd::BoltReader& snapshot_;
  std::uint64_t compacted_ = 0;
  std::uint64_t last_revision_ = 1;  // An empty store is at revision 1.
  std::vector<Revision> gathered_;
  std::size_t bytes_ = 0;
  std::size_t keys_ = 0;
  std::uint64_t key_count_ = 0;
};

Result<void> Import(const EtcdArguments& arguments) {
  FIRN_TRY_ASSIGN(std::unique_ptr<ReadableFile> file,
                  PosixFileSystem()->OpenReadable(arguments.file));
  FIRN_TRY_ASSIGN(const etcd::BoltReader snapshot,
                  etcd::BoltReader::Open(std::shared_ptr<const ReadableFile>(std::move(file))));
  FIRN_TRY_ASSIGN(const std::unique_ptr<EtcdConnection> connection,
                  EtcdConnection::Open(arguments));
  Importer importer(*connection, snapshot);
  FIRN_TRY(importer.Run(arguments.revision_bump));
  std::printf("%s: %llu changes up to revision %llu\n", arguments.file.c_str(),
              static_cast<unsigned long long>(importer.key_count()),
              static_cast<unsigned long long>(importer.last_revision()));
  return {};
}

Result<void> Export(const EtcdArguments& arguments) {
  FIRN_TRY_ASSIGN(const std::unique_ptr<EtcdConnection> connection,
                  EtcdConnection::Open(arguments));
  FIRN_TRY_ASSIGN(AtomicFile file, AtomicFile::Begin(arguments.file, arguments.may_replace));
  etcdserverpb::SnapshotResponse response;
  FIRN_TRY(connection->Receive("/etcdserverpb.Maintenance/Snapshot",
                               etcdserverpb::SnapshotRequest(), response,
                               [&] { return file.Append(response.blob()); }));
  FIRN_TRY(file.Finish());
  std::printf("%s: revision %lld\n", arguments.file.c_str(),
              static_cast<long long>(response.header().revision()));
  return {};
}

}  // namespace

int ImportFromEtcd(const EtcdArguments& arguments) {
  const Result<void> imported = Import(arguments);
  return imported ? kOk : Fail("etcd import", imported.error());
}

int ExportToEtcd(const EtcdArguments& arguments) {
  KeepNewFilesPrivate();
  const Result<void> exported = Export(arguments);
  return exported ? kOk : Fail("etcd export", exported.error());
}

int GetToken(const EtcdArguments& arguments) {
  const auto connection = EtcdConnection::Open(arguments);
  if (!connection) {
    return Fail("etcd token", connection.error());
  }
  std::printf("%s\n", (*connection)->token().c_str());
  return kOk;
}

void AddEtcdVerbs(CLI::App& app, EtcdArguments& arguments, int& exit_code) {
  CLI::App& etcd = *app.add_subcommand("etcd", "Move in from etcd, or back");
  etcd.require_subcommand(1);
  etcd.footer(kExamples);
  struct Verb {
    const char* name;
    const char* about;
    const char* file;  // Null if there is no FILE argument.
    int (*run)(const EtcdArguments&);
  };
  const Verb verbs[] = {
      {"import", "Fill an empty cluster from a snapshot of etcd", "The snapshot", ImportFromEtcd},
      {"export", "Write a snapshot that etcd restores from", "Where to", ExportToEtcd},
      {"token",
       "Sign in: write a token for --token and FIRN_CLIENT_TOKEN, good until the password "
       "changes",
       nullptr, GetToken}};
  for (const Verb& verb : verbs) {
    CLI::App& command = *etcd.add_subcommand(verb.name, verb.about);
    if (verb.file != nullptr) {
      command.add_option("FILE", arguments.file, verb.file)->required();
    }
    command.add_option("--endpoint", arguments.endpoint, "A node's address for clients of etcd")
        ->capture_default_str();
    command
        .add_option(
            "--user", arguments.user,
            verb.file == nullptr
                ? "NAME, with the password on standard input, or NAME:PASSWORD, which `ps` shows"
                : "A user with the role root: NAME, with the password on standard input, or "
                  "NAME:PASSWORD, which `ps` shows")
        ->required(verb.file == nullptr);
    command.add_option("--tls-ca", arguments.authority, "Who signs the node's certificate");
    command.add_option("--tls-cert", arguments.certificate, "Certificate to show");
    command.add_option("--tls-key", arguments.key, "Its key");
    if (verb.run == ImportFromEtcd) {
      command
          .add_option("--bump-revision", arguments.revision_bump,
                      "Skip this many revisions and mark the history as compacted; use it if "
                      "clients have seen writes after the snapshot")
          ->check(CLI::Range(std::uint64_t{0}, kRevisionBumpMax).description(""));
    }
    if (verb.run == ExportToEtcd) {
      command.add_flag("--force", arguments.may_replace, "Replace the file if it is there");
    }
    command.footer(kExamples);
    command.callback([&, run = verb.run] { exit_code = run(arguments); });
  }
}

}  // namespace firn::cli
