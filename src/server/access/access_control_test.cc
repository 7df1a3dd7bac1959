// SPDX-License-Identifier: Apache-2.0
//
// End-to-end tests of users, passwords and tokens.
#include "server/access/access_control.h"

#include <firn/database.h>
#include <grpcpp/impl/codegen/client_unary_call.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <openssl/hmac.h>

#include <array>
#include <filesystem>

#include "base/text/hex.h"
#include "base/wait_testing.h"
#include "etcd/rpc.pb.h"
#include "net/client_listener.h"
#include "peer/peer_testing.h"
#include "server/access/user_token.h"
#include "server/relay/relay_message.h"
#include "server/server_testing.h"
#include "server/service/relay_envelope.h"

namespace firn::server::access_control_test {
namespace {

using grpc::StatusCode;
using namespace etcdserverpb;  // Contains only message types.

class UsersTest : public ServerTest {
 protected:
  UsersTest() { config_.etcd_listen = "127.0.0.1:0"; }

  // Calls an etcd API method such as "Auth/UserAdd".
  template <typename Response, typename Request>
  Response Call(const Server& server, const std::string& method, const Request& request,
                const std::string& token = {}) {
    const std::string path = "/etcdserverpb." + method;
    const auto channel =
        grpc::CreateChannel(server.addresses().etcd, grpc::InsecureChannelCredentials());
    grpc::ClientContext context;
    if (!token.empty()) {
      context.AddMetadata("token", token);
    }
    Response response;
    status_ = grpc::internal::BlockingUnaryCall(
        channel.get(),
        grpc::internal::RpcMethod(path.c_str(), grpc::internal::RpcMethod::NORMAL_RPC), &context,
        request, &response);
    return response;
  }

  void AddUser(const std::string& name, const std::string& password,
               const std::string& token = {}) {
    AuthUserAddRequest request;
    request.set_name(name);
    request.set_password(password);
    Call<AuthUserAddResponse>(*server_, "Auth/UserAdd", request, token);
  }
  void GrantRole(const std::string& user, const std::string& role) {
    AuthUserGrantRoleRequest request;
    request.set_user(user);
    request.set_role(role);
    Call<AuthUserGrantRoleResponse>(*server_, "Auth/UserGrantRole", request);
    ASSERT_TRUE(status_.ok()) << status_.error_message();
  }
  void AddRole(const std::string& name) {
    AuthRoleAddRequest request;
    request.set_name(name);
    Call<AuthRoleAddResponse>(*server_, "Auth/RoleAdd", request);
    ASSERT_TRUE(status_.ok()) << status_.error_message();
  }
  void Enable(const std::string& token = {}) {
    Call<AuthEnableResponse>(*server_, "Auth/AuthEnable", AuthEnableRequest(), token);
    ASSERT_TRUE(status_.ok()) << status_.error_message();
  }
  // Creates the users root and ann, whose passwords equal their names.
  void StartWithUsers() {
    Start();
    Put("warm", "up");
    EnableUsers();
  }
  void EnableUsers() {
    AddUser("root", "root");
    AddUser("ann", "ann");
    AddRole("root");
    GrantRole("root", "root");
    Enable();
  }

  std::string LogIn(const Server& server, const std::string& user, const std::string& password) {
    AuthenticateRequest request;
    request.set_name(user);
    request.set_password(password);
    return Call<AuthenticateResponse>(server, "Auth/Authenticate", request).token();
  }
  std::string LogIn(const std::string& user, const std::string& password) {
    return LogIn(*server_, user, password);
  }
  StatusCode ChangePassword(const std::string& user, const std::string& password,
                            const std::string& token = {}) {
    AuthUserChangePasswordRequest request;
    request.set_name(user);
    request.set_password(password);
    Call<AuthUserChangePasswordResponse>(*server_, "Auth/UserChangePassword", request, token);
    return status_.error_code();
  }
  // Whether `server` accepts the token as root's.
  bool IsRoots(const Server& server, const std::string& token) {
    Call<AuthUserListResponse>(server, "Auth/UserList", AuthUserListRequest(), token);
    return status_.ok();
  }

  std::unique_ptr<Server> Join(const std::string& name) {
    Config config = config_;
    config.data = directory_ / name;
    config.join = server_->addresses().client;
    return Server::Start(config, {.on_failure = {}, .is_stopping = {}}).value();
  }

  grpc::Status status_;
};

// The test is the other member. A real one checks the call too, but its users may be outdated.
TEST_F(UsersTest, OwnerChecksARelayedCallItself) {
  Start();
  Put("a", "1");
  Put("b", "secret");
  v1::ScanRequest request;
  request.set_limit(1);
  v1::ScanResponse page;
  grpc::ClientContext context;
  ASSERT_TRUE(kv_->Scan(&context, request, &page).ok());
  request.set_page_token(page.next_page_token());
  EnableUsers();

  const Identity& owner = server_->identity();
  PeerTransportConfig config = TestNode::Config(2);
  config.identity.cluster = owner.cluster;
  TestNode member(config);
  const std::string token = LogIn("root", "root");
  v1::AddMemberRequest learner;
  learner.set_directory_id(member.member().directory);
  learner.set_peer_address(member.member().peer_address);
  learner.set_client_address(member.member().peer_address);
  v1::AddMemberResponse added;
  grpc::ClientContext as_root;
  as_root.AddMetadata("token", token);
  ASSERT_TRUE(cluster_->AddMember(&as_root, learner, &added).ok());
  ASSERT_EQ(added.node_id(), member.id().value);
  member.transport().SetMembers({{owner.node,
                                  {.directory = FormatId(owner.directory),
                                   .peer_address = server_->addresses().peer,
                                   .client_address = {}}}});
  WaitUntil([&] { return !member.transport().ReachOf(owner.node).address.empty(); });
  WaitUntil([&] { return member.transport().ReachOf(owner.node).has_incoming; });
  std::uint64_t number = 0;
  std::string response;
  const auto relay = [&](const Credentials& credentials, const std::string& method = "Scan") {
    const std::string bytes =
        EncodeRelayHead(RelayRequestHead{"/firn.v1.KVService/" + method, credentials}) +
        request.SerializeAsString();
    member.Send(owner.node, PeerMessageKind::kRelay,
                Encode(RelayMessage{.type = RelayMessage::Type::kRequest,
                                    .id = {1, ++number},
                                    .size = bytes.size(),
                                    .part = bytes}));
    Received received;
    while (received.kind != PeerMessageKind::kRelay) {
      received = member.Take();
    }
    response = DecodeRelayMessage(received.bytes).value().part;
    return TakeRelayResponseHead(response).value().cause;
  };
  using enum rpc::Cause;
  for (const Credentials& root : {Credentials{token, "", ""}, Credentials{"", "root", ""}}) {
    EXPECT_EQ(relay(root), kUnspecified);
    EXPECT_NE(response.find("secret"), std::string::npos);
  }
  for (const Credentials& ann :
       {Credentials{LogIn("ann", "ann"), "", ""}, Credentials{"", "ann", ""}}) {
    EXPECT_EQ(relay(ann), kPermissionDenied) << "a relayed call skipped its permission check";
    EXPECT_EQ(response, "");
  }
  EXPECT_EQ(relay({}), kNoIdentity);
  EXPECT_EQ(relay({token, "", ""}, "Put"), kUnsupported);
  ASSERT_EQ(ChangePassword("root", "new", token), StatusCode::OK);
  EXPECT_EQ(relay({token, "", ""}), kInvalidToken);
}

TEST_F(UsersTest, EveryLoopRejectsATokenOnceThePasswordChanges) {
  StartWithUsers();
  const std::string token = LogIn("root", "root");
  const std::array channels = {channel_, NewChannel(), NewChannel()};
  const auto expect_on_each_loop = [&](StatusCode code) {
    for (std::size_t i = 0; i < 2 * channels.size(); ++i) {
      grpc::ClientContext context;
      context.AddMetadata("token", token);
      v1::GetRequest request;
      request.set_key("warm");
      v1::GetResponse response;
      EXPECT_EQ(
          v1::KVService::NewStub(channels[i / 2])->Get(&context, request, &response).error_code(),
          code);
    }
  };
  expect_on_each_loop(StatusCode::OK);
  ASSERT_EQ(ChangePassword("root", "new", token), StatusCode::OK);
  expect_on_each_loop(StatusCode::UNAUTHENTICATED);
}

TEST_F(UsersTest, TokenIsValidOnEveryMemberUntilPasswordChanges) {
  Start();
  Put("warm", "up");
  const std::unique_ptr<Server> other = Join("other");
  EnableUsers();
  const std::string first = LogIn("root", "root");
  const std::string second = LogIn(*other, "root", "root");
  for (const std::string& token : {first, second}) {
    WaitUntil([&] { return IsRoots(*server_, token) && IsRoots(*other, token); });
  }
  EXPECT_FALSE(IsRoots(*server_, ""));
  EXPECT_FALSE(IsRoots(*server_, LogIn("ann", "ann")));
  EXPECT_FALSE(IsRoots(*server_, first.substr(0, first.size() - 1) + "0") &&
               IsRoots(*server_, first.substr(0, first.size() - 1) + "1"));

  EXPECT_EQ(ChangePassword("root", "new", first), StatusCode::OK);
  WaitUntil([&] { return !IsRoots(*server_, second) && !IsRoots(*other, first); });
  EXPECT_TRUE(IsRoots(*server_, LogIn("root", "new")));
}

TEST_F(UsersTest, TokensSurviveRestartButNotReenablingAuth) {
  StartWithUsers();
  const std::string token = LogIn("root", "root");
  server_.reset();
  Start();
  WaitUntil([&] { return IsRoots(*server_, token); });
  Call<AuthDisableResponse>(*server_, "Auth/AuthDisable", AuthDisableRequest(), token);
  ASSERT_TRUE(status_.ok()) << status_.error_message();
  Enable();
  EXPECT_FALSE(IsRoots(*server_, token));
  EXPECT_TRUE(IsRoots(*server_, LogIn("root", "root")));
}

TEST_F(UsersTest, RemovingNodeInvalidatesItsTokens) {
  Start();
  Put("warm", "up");
  const std::unique_ptr<Server> other = Join("other");
  EnableUsers();
  const std::string token = LogIn(*other, "root", "root");
  const std::string own = LogIn("root", "root");
  WaitUntil([&] { return IsRoots(*server_, token); });
  MemberRemoveRequest request;
  request.set_id(other->identity().node.value);
  WaitUntil([&] {
    Call<MemberRemoveResponse>(*server_, "Cluster/MemberRemove", request, own);
    return status_.ok() || status_.error_code() == StatusCode::NOT_FOUND;
  });
  WaitUntil([&] { return !IsRoots(*server_, token); });
  EXPECT_TRUE(IsRoots(*server_, own));
}

TEST_F(UsersTest, TokenCannotBeForgedFromStoreContents) {
  StartWithUsers();
  ASSERT_FALSE(LogIn("root", "root").empty());
  ASSERT_TRUE(server_->Drain());
  server_.reset();
  etcd::AuthState state;
  for (const auto& entry : std::filesystem::directory_iterator(config_.data)) {
    if (entry.path().filename().string().starts_with("store-")) {
      const std::string copy = config_.data + ".copy";  // In its place, a store does not open.
      std::filesystem::copy(entry.path(), copy);
      const Database store = Database::Open(copy, {.read_only = true}).value();
      const std::string rows = std::string(etcd::kRowPrefix) + "a";
      state.nonce = store.Get(rows + "s").value().value();
      const std::string user = store.Get(rows + "uroot").value().value();
      state.users["root"].password_hash = user.substr(user.find("$2a$"), 60);
    }
  }
  ASSERT_EQ(state.users["root"].password_hash.size(), 60U);
  Start();
  const std::string token = LogIn("root", "root");
  EXPECT_TRUE(IsRoots(*server_, token));
  // The form of the first releases, which needs only the store.
  const std::string sealed = state.users["root"].password_hash + '\0' + "root";
  std::array<unsigned char, 32> mac{};
  HMAC(EVP_sha256(), state.nonce.data(), static_cast<int>(state.nonce.size()),
       reinterpret_cast<const unsigned char*>(sealed.data()), sealed.size(), mac.data(), nullptr);
  EXPECT_FALSE(IsRoots(
      *server_, "root." + text::Hex({reinterpret_cast<const char*>(mac.data()), mac.size()})));
}

TEST_F(UsersTest, RejectsPasswordsThatWouldBeTruncated) {
  Start();
  Put("warm", "up");
  for (const std::string& password : {std::string("ab\0cd", 5), std::string(73, 'x')}) {
    AddUser("ann", password);
    EXPECT_EQ(status_.error_code(), StatusCode::INVALID_ARGUMENT);
    EXPECT_NE(status_.error_message().find("password"), std::string::npos);
  }
  AddUser("ann", std::string(72, 'x'));
  EXPECT_TRUE(status_.ok()) << status_.error_message();
}

TEST_F(UsersTest, AUserWithoutAPasswordNeverGetsOne) {
  StartWithUsers();
  const std::string root = LogIn("root", "root");
  AuthUserAddRequest request;
  request.set_name("certified");
  request.mutable_options()->set_no_password(true);
  Call<AuthUserAddResponse>(*server_, "Auth/UserAdd", request, root);
  ASSERT_TRUE(status_.ok()) << status_.error_message();
  EXPECT_EQ(ChangePassword("certified", "given", root), StatusCode::OK);  // Matches etcd.
  for (const char* password : {"", "given"}) {
    EXPECT_EQ(LogIn("certified", password), "");
    EXPECT_EQ(status_.error_message(),
              "auth: authentication failed, password was given for no password user");
  }
  // An empty password locks the user out until a new one is set.
  EXPECT_EQ(ChangePassword("ann", "", root), StatusCode::OK);
  EXPECT_EQ(LogIn("ann", ""), "");
  EXPECT_EQ(ChangePassword("ann", "next", root), StatusCode::OK);
  EXPECT_NE(LogIn("ann", "next"), "");
}

TEST_F(UsersTest, AuthorizesCallerBeforeHashingPassword) {
  StartWithUsers();
  AddUser("eve", std::string(100, 'x'));  // Rejected before the password is validated.
  EXPECT_EQ(status_.error_message(), "etcdserver: user name is empty");
  AddUser("eve", std::string(100, 'x'), LogIn("ann", "ann"));
  EXPECT_EQ(status_.error_code(), StatusCode::PERMISSION_DENIED);
}

TEST_F(UsersTest, RejectsPermissionsWithInvalidKeyRanges) {
  Start();
  Put("warm", "up");
  AddRole("readers");
  const auto grant = [&](const std::string& key, const std::string& end) {
    AuthRoleGrantPermissionRequest request;
    request.set_name("readers");
    request.mutable_perm()->set_key(key);
    request.mutable_perm()->set_range_end(end);
    Call<AuthRoleGrantPermissionResponse>(*server_, "Auth/RoleGrantPermission", request);
    return status_.error_message();
  };
  const std::string open_end(1, '\0');
  EXPECT_EQ(grant("", "z"), "etcdserver: invalid auth management");
  EXPECT_EQ(grant("b", "a"), "etcdserver: invalid auth management");
  EXPECT_EQ(grant("b", "b"), "etcdserver: invalid auth management");
  EXPECT_EQ(grant("b", ""), "");
  EXPECT_EQ(grant("b", "c"), "");
  EXPECT_EQ(grant("b", open_end), "");
}

TEST_F(UsersTest, RootRoleCoversAllKeys) {
  Start();
  Put("warm", "up");
  AddRole("root");
  AuthRoleGetRequest request;
  request.set_role("root");
  const auto shown = Call<AuthRoleGetResponse>(*server_, "Auth/RoleGet", request);
  ASSERT_EQ(shown.perm_size(), 1);
  EXPECT_EQ(shown.perm(0).permtype(), authpb::Permission::READWRITE);
  EXPECT_EQ(shown.perm(0).key(), "");
  EXPECT_EQ(shown.perm(0).range_end(), std::string(1, '\0'));
}

}  // namespace
}  // namespace firn::server::access_control_test
