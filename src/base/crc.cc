// SPDX-License-Identifier: Apache-2.0
#include "base/crc.h"

#if defined(__x86_64__)
#include <cpuid.h>
#include <immintrin.h>
#elif defined(__aarch64__) && defined(__linux__)
#include <sys/auxv.h>
#endif
#if defined(__aarch64__)
#include <arm_neon.h>
#endif

#include <array>
#include <cstddef>

#include "base/coding.h"

namespace firn {

namespace {

using Table = std::array<std::uint32_t, 256>;

constexpr std::uint32_t kCastagnoliPolynomial = 0x82F63B78;  // Bit-reflected, like all values here.

constexpr Table MakeTable(std::uint32_t reflected_polynomial) {
  Table table{};
  for (std::uint32_t i = 0; i < table.size(); ++i) {
    std::uint32_t crc = i;
    for (int bit = 0; bit < 8; ++bit) {
      crc = (crc >> 1) ^ ((crc & 1) != 0 ? reflected_polynomial : 0);
    }
    table[i] = crc;
  }
  return table;
}

constexpr Table kCastagnoli = MakeTable(kCastagnoliPolynomial);
constexpr Table kIeee = MakeTable(0xEDB88320);

std::uint32_t ByTable(const Table& table, std::string_view bytes, std::uint32_t seed) {
  std::uint32_t crc = ~seed;
  for (char byte : bytes) {
    crc = table[(crc ^ static_cast<std::uint8_t>(byte)) & 0xFF] ^ (crc >> 8);
  }
  return ~crc;
}

// Each processor provides the same primitives. `Step` extends a CRC by one word of any size, and
// `Multiply` is a carry-less product. Some processors, and virtual ones, have only the first.
#if defined(__x86_64__)
#define FIRN_CRC_INSTRUCTIONS __attribute__((target("sse4.2,crc32,pclmul")))

// __builtin_cpu_supports needs a symbol that not every compiler's runtime has.
bool HasFeature(unsigned bit) {
  unsigned unused = 0;
  unsigned features = 0;
  return __get_cpuid(1, &unused, &unused, &features, &unused) != 0 && (features & bit) != 0;
}

const bool kHasInstruction = HasFeature(bit_SSE4_2);
const bool kHasMultiplication = HasFeature(bit_PCLMUL);

template <typename Word>
[[gnu::always_inline]] FIRN_CRC_INSTRUCTIONS inline std::uint64_t Step(std::uint64_t crc,
                                                                       Word word) {
  if constexpr (sizeof word == 8) {
    return _mm_crc32_u64(crc, word);
  } else if constexpr (sizeof word == 4) {
    return _mm_crc32_u32(static_cast<std::uint32_t>(crc), word);
  } else if constexpr (sizeof word == 2) {
    return _mm_crc32_u16(static_cast<std::uint32_t>(crc), word);
  } else {
    return _mm_crc32_u8(static_cast<std::uint32_t>(crc), word);
  }
}

FIRN_CRC_INSTRUCTIONS std::uint64_t Multiply(std::uint64_t crc, std::uint32_t factor) {
  const __m128i product = _mm_clmulepi64_si128(_mm_cvtsi64_si128(static_cast<long long>(crc)),
                                               _mm_cvtsi64_si128(factor), 0);
  return static_cast<std::uint64_t>(_mm_cvtsi128_si64(product));
}

#elif defined(__aarch64__) && (defined(__linux__) || defined(__APPLE__))
// Assembly needs no target attribute, which compilers spell differently.
#define FIRN_CRC_INSTRUCTIONS

#if defined(__APPLE__)
constexpr bool kHasInstruction = true;
constexpr bool kHasMultiplication = true;
#else
const bool kHasInstruction = (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
const bool kHasMultiplication = (::getauxval(AT_HWCAP) & HWCAP_PMULL) != 0;
#endif

// Volatile, so that no instruction moves ahead of the test for it.
template <typename Word>
[[gnu::always_inline]] inline std::uint64_t Step(std::uint64_t crc, Word word) {
  if constexpr (sizeof word == 8) {
    __asm__ volatile(".arch_extension crc\ncrc32cx %w0, %w0, %x1" : "+r"(crc) : "r"(word));
  } else if constexpr (sizeof word == 4) {
    __asm__ volatile(".arch_extension crc\ncrc32cw %w0, %w0, %w1" : "+r"(crc) : "r"(word));
  } else if constexpr (sizeof word == 2) {
    __asm__ volatile(".arch_extension crc\ncrc32ch %w0, %w0, %w1" : "+r"(crc) : "r"(word));
  } else {
    __asm__ volatile(".arch_extension crc\ncrc32cb %w0, %w0, %w1" : "+r"(crc) : "r"(word));
  }
  return crc;
}

std::uint64_t Multiply(std::uint64_t crc, std::uint32_t factor) {
  uint64x2_t product;
  __asm__ volatile(".arch_extension aes\npmull %0.1q, %1.1d, %2.1d"
                   : "=w"(product)
                   : "w"(vcreate_u64(crc)), "w"(vcreate_u64(factor)));
  return vgetq_lane_u64(product, 0);
}
#endif

#if defined(FIRN_CRC_INSTRUCTIONS)
// The instruction has a latency of three cycles and a throughput of one per cycle, so long inputs
// are processed three stripes at a time and combined by multiplication (Gopal et al., Fast CRC
// Computation for iSCSI Polynomial Using CRC32 Instruction, 2011).
constexpr std::size_t kStripeBytes = 256;

// Returns x^exponent modulo the polynomial.
constexpr std::uint32_t PowerOfX(std::size_t exponent) {
  std::uint32_t power = 0x80000000;
  for (; exponent > 0; --exponent) {
    power = (power >> 1) ^ ((power & 1) != 0 ? kCastagnoliPolynomial : 0);
  }
  return power;
}

// Advances `crc` over `Stripes` stripes of zeros. The product of two reflected values is off by a
// factor of x, and the reduction by the CRC instruction contributes another x^32.
template <std::size_t Stripes>
FIRN_CRC_INSTRUCTIONS std::uint64_t AfterZeros(std::uint64_t crc) {
  constexpr std::uint32_t kFactor = PowerOfX(Stripes * kStripeBytes * 8 - 33);
  return Step(0, Multiply(crc, kFactor));
}

// The length must be a multiple of three stripes.
[[gnu::noinline]] FIRN_CRC_INSTRUCTIONS std::uint64_t ByStripes(std::uint64_t crc,
                                                                std::string_view bytes) {
  for (; !bytes.empty(); bytes.remove_prefix(3 * kStripeBytes)) {
    const char* const p = bytes.data();
    std::uint64_t second = 0;
    std::uint64_t third = 0;
    for (std::size_t at = 0; at < kStripeBytes; at += 8) {
      crc = Step(crc, LoadLittle<std::uint64_t>(p + at));
      second = Step(second, LoadLittle<std::uint64_t>(p + kStripeBytes + at));
      third = Step(third, LoadLittle<std::uint64_t>(p + 2 * kStripeBytes + at));
    }
    crc = AfterZeros<2>(crc) ^ AfterZeros<1>(second) ^ third;
  }
  return crc;
}

FIRN_CRC_INSTRUCTIONS std::uint32_t ByInstruction(std::string_view bytes, std::uint32_t seed) {
  std::uint64_t crc = static_cast<std::uint32_t>(~seed);
  if (bytes.size() >= 3 * kStripeBytes && kHasMultiplication) [[unlikely]] {
    const std::size_t striped = bytes.size() - bytes.size() % (3 * kStripeBytes);
    crc = ByStripes(crc, bytes.substr(0, striped));
    bytes.remove_prefix(striped);
  }
  const char* p = bytes.data();
  std::size_t left = bytes.size();
  for (; left >= 8; left -= 8, p += 8) {
    crc = Step(crc, LoadLittle<std::uint64_t>(p));
  }
  if ((left & 4) != 0) {
    crc = Step(crc, LoadLittle<std::uint32_t>(p));
    p += 4;
  }
  if ((left & 2) != 0) {
    crc = Step(crc, LoadLittle<std::uint16_t>(p));
    p += 2;
  }
  if ((left & 1) != 0) {
    crc = Step(crc, static_cast<std::uint8_t>(*p));
  }
  return ~static_cast<std::uint32_t>(crc);
}
#endif

}  // namespace

std::uint32_t Crc32c(std::string_view bytes, std::uint32_t seed) {
#if defined(FIRN_CRC_INSTRUCTIONS)
  if (kHasInstruction) [[likely]] {
    return ByInstruction(bytes, seed);
  }
#endif
  return Crc32cPortable(bytes, seed);
}

std::uint32_t Crc32cPortable(std::string_view bytes, std::uint32_t seed) {
  return ByTable(kCastagnoli, bytes, seed);
}

std::uint32_t Crc32(std::string_view bytes) { return ByTable(kIeee, bytes, 0); }

}  // namespace firn
