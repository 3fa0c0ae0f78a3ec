/* CRC-32C: the processor's instruction where it has one (SSE 4.2, arm64), a table elsewhere.
 *
 * On x86 it takes three cycles, but a new one may begin in each; so long pieces are summed as
 * three blocks side by side. A sum is carried over the bytes that follow its block by a product
 * without carries (PCLMULQDQ): n zero bytes multiply it by x^8n, and what the instruction makes of
 * a product of two sums is that product times x^33, hence the factor x^(8n - 33) mod P.
 *
 * Which path is compiled in follows from the target of the function, and whether it may run is
 * asked of the processor each time: that is one load from the compiler's cpu model, no state of
 * ours. */
#include "common/node_base/crc32c.h"

#include <string.h>

static const uint32_t table[256] = {
    0x00000000U, 0xf26b8303U, 0xe13b70f7U, 0x1350f3f4U, 0xc79a971fU, 0x35f1141cU, 0x26a1e7e8U,
    0xd4ca64ebU, 0x8ad958cfU, 0x78b2dbccU, 0x6be22838U, 0x9989ab3bU, 0x4d43cfd0U, 0xbf284cd3U,
    0xac78bf27U, 0x5e133c24U, 0x105ec76fU, 0xe235446cU, 0xf165b798U, 0x030e349bU, 0xd7c45070U,
    0x25afd373U, 0x36ff2087U, 0xc494a384U, 0x9a879fa0U, 0x68ec1ca3U, 0x7bbcef57U, 0x89d76c54U,
    0x5d1d08bfU, 0xaf768bbcU, 0xbc267848U, 0x4e4dfb4bU, 0x20bd8edeU, 0xd2d60dddU, 0xc186fe29U,
    0x33ed7d2aU, 0xe72719c1U, 0x154c9ac2U, 0x061c6936U, 0xf477ea35U, 0xaa64d611U, 0x580f5512U,
    0x4b5fa6e6U, 0xb93425e5U, 0x6dfe410eU, 0x9f95c20dU, 0x8cc531f9U, 0x7eaeb2faU, 0x30e349b1U,
    0xc288cab2U, 0xd1d83946U, 0x23b3ba45U, 0xf779deaeU, 0x05125dadU, 0x1642ae59U, 0xe4292d5aU,
    0xba3a117eU, 0x4851927dU, 0x5b016189U, 0xa96ae28aU, 0x7da08661U, 0x8fcb0562U, 0x9c9bf696U,
    0x6ef07595U, 0x417b1dbcU, 0xb3109ebfU, 0xa0406d4bU, 0x522bee48U, 0x86e18aa3U, 0x748a09a0U,
    0x67dafa54U, 0x95b17957U, 0xcba24573U, 0x39c9c670U, 0x2a993584U, 0xd8f2b687U, 0x0c38d26cU,
    0xfe53516fU, 0xed03a29bU, 0x1f682198U, 0x5125dad3U, 0xa34e59d0U, 0xb01eaa24U, 0x42752927U,
    0x96bf4dccU, 0x64d4cecfU, 0x77843d3bU, 0x85efbe38U, 0xdbfc821cU, 0x2997011fU, 0x3ac7f2ebU,
    0xc8ac71e8U, 0x1c661503U, 0xee0d9600U, 0xfd5d65f4U, 0x0f36e6f7U, 0x61c69362U, 0x93ad1061U,
    0x80fde395U, 0x72966096U, 0xa65c047dU, 0x5437877eU, 0x4767748aU, 0xb50cf789U, 0xeb1fcbadU,
    0x197448aeU, 0x0a24bb5aU, 0xf84f3859U, 0x2c855cb2U, 0xdeeedfb1U, 0xcdbe2c45U, 0x3fd5af46U,
    0x7198540dU, 0x83f3d70eU, 0x90a324faU, 0x62c8a7f9U, 0xb602c312U, 0x44694011U, 0x5739b3e5U,
    0xa55230e6U, 0xfb410cc2U, 0x092a8fc1U, 0x1a7a7c35U, 0xe811ff36U, 0x3cdb9bddU, 0xceb018deU,
    0xdde0eb2aU, 0x2f8b6829U, 0x82f63b78U, 0x709db87bU, 0x63cd4b8fU, 0x91a6c88cU, 0x456cac67U,
    0xb7072f64U, 0xa457dc90U, 0x563c5f93U, 0x082f63b7U, 0xfa44e0b4U, 0xe9141340U, 0x1b7f9043U,
    0xcfb5f4a8U, 0x3dde77abU, 0x2e8e845fU, 0xdce5075cU, 0x92a8fc17U, 0x60c37f14U, 0x73938ce0U,
    0x81f80fe3U, 0x55326b08U, 0xa759e80bU, 0xb4091bffU, 0x466298fcU, 0x1871a4d8U, 0xea1a27dbU,
    0xf94ad42fU, 0x0b21572cU, 0xdfeb33c7U, 0x2d80b0c4U, 0x3ed04330U, 0xccbbc033U, 0xa24bb5a6U,
    0x502036a5U, 0x4370c551U, 0xb11b4652U, 0x65d122b9U, 0x97baa1baU, 0x84ea524eU, 0x7681d14dU,
    0x2892ed69U, 0xdaf96e6aU, 0xc9a99d9eU, 0x3bc21e9dU, 0xef087a76U, 0x1d63f975U, 0x0e330a81U,
    0xfc588982U, 0xb21572c9U, 0x407ef1caU, 0x532e023eU, 0xa145813dU, 0x758fe5d6U, 0x87e466d5U,
    0x94b49521U, 0x66df1622U, 0x38cc2a06U, 0xcaa7a905U, 0xd9f75af1U, 0x2b9cd9f2U, 0xff56bd19U,
    0x0d3d3e1aU, 0x1e6dcdeeU, 0xec064eedU, 0xc38d26c4U, 0x31e6a5c7U, 0x22b65633U, 0xd0ddd530U,
    0x0417b1dbU, 0xf67c32d8U, 0xe52cc12cU, 0x1747422fU, 0x49547e0bU, 0xbb3ffd08U, 0xa86f0efcU,
    0x5a048dffU, 0x8ecee914U, 0x7ca56a17U, 0x6ff599e3U, 0x9d9e1ae0U, 0xd3d3e1abU, 0x21b862a8U,
    0x32e8915cU, 0xc083125fU, 0x144976b4U, 0xe622f5b7U, 0xf5720643U, 0x07198540U, 0x590ab964U,
    0xab613a67U, 0xb831c993U, 0x4a5a4a90U, 0x9e902e7bU, 0x6cfbad78U, 0x7fab5e8cU, 0x8dc0dd8fU,
    0xe330a81aU, 0x115b2b19U, 0x020bd8edU, 0xf0605beeU, 0x24aa3f05U, 0xd6c1bc06U, 0xc5914ff2U,
    0x37faccf1U, 0x69e9f0d5U, 0x9b8273d6U, 0x88d28022U, 0x7ab90321U, 0xae7367caU, 0x5c18e4c9U,
    0x4f48173dU, 0xbd23943eU, 0xf36e6f75U, 0x0105ec76U, 0x12551f82U, 0xe03e9c81U, 0x34f4f86aU,
    0xc69f7b69U, 0xd5cf889dU, 0x27a40b9eU, 0x79b737baU, 0x8bdcb4b9U, 0x988c474dU, 0x6ae7c44eU,
    0xbe2da0a5U, 0x4c4623a6U, 0x5f16d052U, 0xad7d5351U,
};

uint32_t tn__crc32c_portable(uint32_t crc, const void *bytes, size_t length)
{
    const uint8_t *at = bytes;
    crc = ~crc;
    for (size_t i = 0; i < length; i++) {
        crc = table[(crc ^ at[i]) & 0xff] ^ (crc >> 8);
    }
    return ~crc;
}

#if defined(__x86_64__)

/* A register of the product's instruction. */
typedef long long two_words __attribute__((vector_size(16)));

/* Bytes of a block, and the factors that carry a sum over one block and over two. */
enum { BLOCK_SHORT = 64, BLOCK_LONG = 512 };
#define OVER_SHORT 0x9e4addf8U
#define OVER_TWO_SHORT 0x0d3b6092U
#define OVER_LONG 0xdd7e3b0cU
#define OVER_TWO_LONG 0x170076faU

__attribute__((target("sse4.2"))) static inline uint64_t word_added(uint64_t sum, const uint8_t *at)
{
    uint64_t word;
    memcpy(&word, at, sizeof(word));
    return __builtin_ia32_crc32di(sum, word);
}

__attribute__((target("sse4.2,pclmul"))) static inline uint64_t carried(uint64_t sum, uint32_t over)
{
    two_words first = {(long long)sum, 0};
    two_words second = {(long long)over, 0};
    two_words product = __builtin_ia32_pclmulqdq128(first, second, 0);
    return __builtin_ia32_crc32di(0, (uint64_t)product[0]);
}

/* Continue `sum` over three blocks that follow each other. */
__attribute__((target("sse4.2,pclmul"))) static inline uint64_t
three_added(uint64_t sum, const uint8_t *at, size_t block, uint32_t over, uint32_t over_two)
{
    uint64_t second = 0;
    uint64_t third = 0;
    for (const uint8_t *end = at + block; at < end; at += 8) {
        sum = word_added(sum, at);
        second = word_added(second, at + block);
        third = word_added(third, at + 2 * block);
    }
    return carried(sum, over_two) ^ carried(second, over) ^ third;
}

__attribute__((target("sse4.2"))) static uint32_t crc32c_sse42(uint32_t crc, const void *bytes,
                                                               size_t length)
{
    const uint8_t *at = bytes;
    uint64_t sum = ~crc;
    for (; length >= 8; length -= 8, at += 8) {
        sum = word_added(sum, at);
    }
    if (length >= 4) {
        uint32_t word;
        memcpy(&word, at, sizeof(word));
        sum = __builtin_ia32_crc32si((uint32_t)sum, word);
        length -= 4;
        at += 4;
    }
    for (; length > 0; length--, at++) {
        sum = __builtin_ia32_crc32qi((uint32_t)sum, *at);
    }
    return ~(uint32_t)sum;
}

__attribute__((target("sse4.2,pclmul"))) static uint32_t
crc32c_three(uint32_t crc, const void *bytes, size_t length)
{
    const uint8_t *at = bytes;
    uint64_t sum = ~crc;
    for (; length >= 3 * BLOCK_LONG; length -= 3 * BLOCK_LONG, at += 3 * BLOCK_LONG) {
        sum = three_added(sum, at, BLOCK_LONG, OVER_LONG, OVER_TWO_LONG);
    }
    for (; length >= 3 * BLOCK_SHORT; length -= 3 * BLOCK_SHORT, at += 3 * BLOCK_SHORT) {
        sum = three_added(sum, at, BLOCK_SHORT, OVER_SHORT, OVER_TWO_SHORT);
    }
    return crc32c_sse42(~(uint32_t)sum, at, length);
}

uint32_t tn__crc32c(uint32_t crc, const void *bytes, size_t length)
{
    if (length >= 3 * BLOCK_SHORT && __builtin_cpu_supports("sse4.2") &&
        __builtin_cpu_supports("pclmul")) {
        return crc32c_three(crc, bytes, length);
    }
    if (__builtin_cpu_supports("sse4.2")) {
        return crc32c_sse42(crc, bytes, length);
    }
    return tn__crc32c_portable(crc, bytes, length);
}

#elif defined(__aarch64__) && defined(__AARCH64EL__) && defined(__linux__)

#include <sys/auxv.h>

/* In assembly, because gcc and clang have different names for the target of the intrinsics. */
static uint32_t crc32c_arm64(uint32_t crc, const void *bytes, size_t length)
{
    const uint8_t *at = bytes;
    uint32_t sum = ~crc;
    for (; length >= 8; length -= 8, at += 8) {
        uint64_t word;
        memcpy(&word, at, sizeof(word));
        __asm__ volatile(".arch_extension crc\n\tcrc32cx %w0, %w0, %x1" : "+r"(sum) : "r"(word));
    }
    for (; length > 0; length--, at++) {
        uint32_t byte = *at;
        __asm__ volatile(".arch_extension crc\n\tcrc32cb %w0, %w0, %w1" : "+r"(sum) : "r"(byte));
    }
    return ~sum;
}

/* getauxval() makes no system call. It reads a value that the process got at its start. */
uint32_t tn__crc32c(uint32_t crc, const void *bytes, size_t length)
{
    if ((getauxval(AT_HWCAP) & HWCAP_CRC32) != 0) {
        return crc32c_arm64(crc, bytes, length);
    }
    return tn__crc32c_portable(crc, bytes, length);
}

#else

uint32_t tn__crc32c(uint32_t crc, const void *bytes, size_t length)
{
    return tn__crc32c_portable(crc, bytes, length);
}

#endif

/* The product of two polynomials modulo that of CRC-32C. As in a sum, the highest bit is x^0. */
static uint32_t multiply(uint32_t left, uint32_t right)
{
    uint32_t product = 0;
    for (; left != 0; left <<= 1) {
        product ^= right & (0U - (left >> 31));
        right = right >> 1 ^ (0x82f63b78U & (0U - (right & 1)));
    }
    return product;
}

/* A zero byte after what was summed multiplies the sum by x^8. So the first sum is carried over as
 * many zeros as the second part has bytes, and the second part, summed from nothing, is added. */
uint32_t tn__crc32c_combine(uint32_t first, uint32_t second, uint64_t length)
{
    uint32_t factor = 1U << (31 - 8);
    for (; length != 0; length >>= 1) {
        if (length & 1) {
            first = multiply(factor, first);
        }
        factor = multiply(factor, factor);
    }
    return first ^ second;
}
