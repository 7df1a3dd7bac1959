// SPDX-License-Identifier: Apache-2.0
#include "cli/etcd_connection.h"

#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <termios.h>
#include <unistd.h>

#include <cstdio>
#include <optional>
#include <utility>

#include "base/check.h"
#include "cli/input.h"
#include "env/posix_file_system.h"
#include "etcd/rpc.pb.h"

namespace firn::cli {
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

// A line of standard input. A terminal does not show it.
Result<std::string> AskPassword(const std::string& user) {
  termios before{};
  const bool is_terminal = ::tcgetattr(STDIN_FILENO, &before) == 0;
  if (is_terminal) {
    std::fprintf(stderr, "Password of %s: ", user.c_str());
    termios silent = before;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO | ISIG);  // A signal would leave it silent.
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

}  // namespace firn::cli
