// SPDX-License-Identifier: Apache-2.0
#include "cli/etcd_connection.h"

#include <google/protobuf/message_lite.h>
#include <grpcpp/client_context.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <termios.h>
#include <unistd.h>

#include <cstdio>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/saved_text.h"
#include "cli/command_line.h"
#include "cli/input.h"
#include "cli/private_files.h"
#include "client/metadata.h"
#include "env/posix_file_system.h"
#include "etcd/rpc.pb.h"
#include "firn/result.h"

namespace firn::cli {

namespace {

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

}  // namespace

EtcdConnection::~EtcdConnection() {
  queue_.Shutdown();
  void* tag = nullptr;
  bool ok = false;
  while (queue_.Next(&tag, &ok)) {
  }
}

// A CR or byte order mark is usually an editor's addition, but the account may have been created
// with it, so the exact text gets a second attempt.
Result<void> EtcdConnection::Authenticate(const std::string& user) {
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

Result<void> EtcdConnection::Call(const std::string& method,
                                  const google::protobuf::MessageLite& request,
                                  google::protobuf::MessageLite& response,
                                  const std::function<Result<void>()>& on_response) {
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

Result<void> EtcdConnection::LogIn(const std::string& name, const std::string& password) {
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

}  // namespace firn::cli
