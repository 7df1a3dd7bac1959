// SPDX-License-Identifier: Apache-2.0
#include "server/service_manager.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cstdlib>
#include <future>

#include "env/posix_descriptor.h"
#include "env/testing/temporary_directory.h"

namespace firn::server::service_manager_test {
namespace {

TEST(ServiceManager, WaitsWhileManagerQueueIsFull) {
  const TemporaryDirectory directory;
  const std::string path = directory / "notify";
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  const auto* at = reinterpret_cast<const sockaddr*>(&address);
  const posix::Descriptor manager(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ASSERT_EQ(::bind(manager.get(), at, sizeof address), 0);
  const posix::Descriptor others(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  while (::sendto(others.get(), "other", 5, 0, at, sizeof address) > 0) {
  }
  ASSERT_EQ(::setenv("NOTIFY_SOCKET", path.c_str(), 1), 0);
  auto notified =
      std::async(std::launch::async, [] { return NotifyServiceManager("READY=1").has_value(); });
  std::array<char, 16> text{};
  std::string last;
  while (last != "READY=1") {
    last.assign(text.data(),
                static_cast<std::size_t>(::recv(manager.get(), text.data(), text.size(), 0)));
  }
  EXPECT_TRUE(notified.get());
  ::unsetenv("NOTIFY_SOCKET");
}

}  // namespace
}  // namespace firn::server::service_manager_test
