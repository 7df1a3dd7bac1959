// SPDX-License-Identifier: Apache-2.0
#include "server/config/settings.h"

#include <gtest/gtest.h>

#include "server/config/config.h"

namespace firn::server::settings_test {
namespace {

TEST(Settings, DefaultsRoundTripThroughText) {
  const Config defaults;
  for (const Setting& setting : Settings()) {
    Config config;
    ASSERT_TRUE(setting.set(config, setting.get(defaults)).has_value()) << setting.name;
    EXPECT_EQ(setting.get(config), setting.get(defaults)) << setting.name;
    EXPECT_FALSE(setting.about.empty());
    EXPECT_FALSE(setting.about.ends_with("."));
  }
}

}  // namespace

}  // namespace firn::server::settings_test
