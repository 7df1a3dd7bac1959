// SPDX-License-Identifier: Apache-2.0
#include "server/usage/load_sampler.h"

#include <gtest/gtest.h>

#include <map>
#include <thread>

namespace firn::server::load_sampler_test {
namespace {

using std::chrono::seconds;

class LoadSampling : public testing::Test {
 protected:
  void Note(const std::string& client, double bytes_out = 10) {
    clock_.Advance(std::chrono::nanoseconds(1));
    sampler_.Note({.requests = 1, .bytes_out = bytes_out}, [&] {
      ++described_;
      return LoadSource{.method = "Get", .client = client, .user = client, .key = client};
    });
  }

  static std::map<std::string, LoadAmount> ByClient(const LoadSampler::Report& report) {
    std::map<std::string, LoadAmount> sums;
    for (const auto& [source, amount] : report.events) {
      sums[source.client].requests += amount.requests;
      sums[source.client].bytes_out += amount.bytes_out;
    }
    return sums;
  }

  ManualClock clock_;
  LoadSampler sampler_{clock_};
  std::atomic<std::size_t> described_{0};
};

TEST_F(LoadSampling, RunsOnlyWhileSomebodyReads) {
  Note("early");
  sampler_.Tick();
  EXPECT_FALSE(sampler_.is_active());
  EXPECT_EQ(described_, 0U);
  EXPECT_EQ(sampler_.Read({}).duration.count(), 0);
  Note("a");
  for (std::size_t i = 0; i < LoadSampler::kWindows; ++i) {
    sampler_.Tick();
    EXPECT_TRUE(sampler_.is_active());
  }
  sampler_.Tick();
  EXPECT_FALSE(sampler_.is_active());
  EXPECT_TRUE(sampler_.Read({}).events.empty());
}

TEST_F(LoadSampling, IsExactForFewRequestsAndServesEachReaderItsOwnPeriod) {
  const auto first = sampler_.Read({}).until;
  Note("a");
  const auto second = sampler_.Read({}).until;
  sampler_.Tick();
  Note("a");
  Note("b", 7);
  clock_.Advance(seconds(1));
  EXPECT_EQ(ByClient(sampler_.Read(first))["a"].requests, 2);
  const LoadSampler::Report report = sampler_.Read(second);
  EXPECT_EQ(ByClient(report)["a"].requests, 1);
  EXPECT_EQ(ByClient(report)["b"].bytes_out, 7);
  EXPECT_EQ(report.duration, clock_.Now() - second);
}

TEST_F(LoadSampling, ReportsOnlyThePeriodThatItStillHas) {
  for (int i = 0; i < 20; ++i) {
    static_cast<void>(sampler_.Read({}));
    sampler_.Tick();
    Note("a");
    clock_.Advance(seconds(1));
  }
  const LoadSampler::Report report = sampler_.Read({});
  EXPECT_EQ(report.events.size(), LoadSampler::kWindows);
  EXPECT_EQ(std::chrono::round<seconds>(report.duration), seconds(LoadSampler::kWindows));
  EXPECT_EQ(sampler_.Read(clock_.Now() + seconds(9)).duration.count(), 0);  // After a reboot.
}

TEST_F(LoadSampling, FindsHeavyClientsAmongManyAtABoundedCost) {
  for (const int count : {20'000, 200'000}) {
    std::chrono::nanoseconds since{0};
    for (int second = 0; second < 2; ++second) {  // The first finds the threshold.
      sampler_.Tick();
      since = sampler_.Read({}).until;
      described_ = 0;
      for (int i = 0; i < count; ++i) {
        Note(i % 4 == 0 ? "busy" : std::to_string(i));
      }
      Note("scanner", 5e6);
    }
    const LoadSampler::Report report = sampler_.Read(since);
    EXPECT_LE(described_, LoadSampler::kEventsPerWindow) << count;
    EXPECT_NEAR(ByClient(report)["busy"].requests, count / 4.0, count / 4.0 * 0.15);
    EXPECT_EQ(ByClient(report)["scanner"].bytes_out, 5e6);
    EXPECT_EQ(ByClient(report)["scanner"].requests, 1);
  }
}

TEST_F(LoadSampling, TruncatesLongKeysAndNames) {
  static_cast<void>(sampler_.Read({}));
  Note(std::string(10'000, 'x'));
  const LoadSource source = sampler_.Read({}).events.at(0).source;
  EXPECT_EQ(source.key.size(), LoadSampler::kNameBytesMax);
  EXPECT_EQ(source.user.size(), LoadSampler::kNameBytesMax);
}

TEST_F(LoadSampling, CountsConcurrentRequestsWhileItIsReadStoppedAndStarted) {
  constexpr int kRequests = 30'000;
  const auto run = [this](const std::function<void()>& meanwhile) {
    std::atomic<int> running{3};
    std::vector<std::jthread> threads;
    for (const char* client : {"a", "b", "c"}) {
      threads.emplace_back([this, client, &running] {
        for (int i = 0; i < kRequests; ++i) {
          Note(client);
        }
        --running;
      });
    }
    while (running > 0) {
      meanwhile();
      std::this_thread::yield();
    }
  };
  static_cast<void>(sampler_.Read({}));
  run([this] { static_cast<void>(sampler_.Read(clock_.Now())); });
  for (const char* client : {"a", "b", "c"}) {
    EXPECT_NEAR(ByClient(sampler_.Read({}))[client].requests, kRequests, kRequests * 0.2);
  }
  run([this, turn = 0]() mutable {
    ++turn % 10 == 0 ? static_cast<void>(sampler_.Read({})) : sampler_.Tick();
  });
}

}  // namespace
}  // namespace firn::server::load_sampler_test
