// SPDX-License-Identifier: Apache-2.0
#include "net/client_listener.h"

#include <gtest/gtest.h>

#include <array>
#include <future>
#include <memory>
#include <utility>

#include "env/thread_scheduler.h"
#include "net/socket_testing.h"

namespace firn::net::client_listener_test {
namespace {

TEST(ClientListener, EvictsConnectionsThatMadeNoRequestInTime) {
  const auto scheduler = MakeThreadScheduler();
  ManualClock clock;
  std::array<std::promise<std::shared_ptr<AcceptedSocket>>, 3> accepted;
  const auto listener = ClientListener::Bind("127.0.0.1:0").value();
  listener->Start(*scheduler, clock, {.total = 2},
                  [next = accepted.begin()](std::shared_ptr<AcceptedSocket> socket) mutable {
                    (next++)->set_value(std::move(socket));
                  });
  const RawSocket silent = RawSocket::Connect(listener->address());
  const RawSocket busy = RawSocket::Connect(listener->address());
  const std::shared_ptr<AcceptedSocket> served = accepted[1].get_future().get();
  served->NoteRequest();
  RawSocket::Connect(listener->address()).AwaitEnd();  // The first may still make a request.

  clock.Advance(ConnectionLimits().first_request_timeout);
  const RawSocket admitted = RawSocket::Connect(listener->address());
  accepted[2].get_future().wait();
  silent.AwaitEnd();
  EXPECT_EQ(::send(served->descriptor(), "x", 1, MSG_NOSIGNAL), 1);
  EXPECT_EQ(busy.Read(1), "x");
  EXPECT_EQ(listener->GetStatistics().refused, 1U);
}

}  // namespace
}  // namespace firn::net::client_listener_test
