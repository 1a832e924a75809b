//go:build !purego

#include "textflag.h"

// The first message has its state in X1 (words a, b, e, f) and X2 (c, d, g, h), and the last sixteen words of its schedule in X3 to X6.
// The second has X7, X8 and X9 to X12. SHA256RNDS2 reads X0.
#define SCRATCH X13
#define SWAP X14

// LOAD reads four big-endian words of a block.
#define LOAD(at, block, w) \
	MOVOU  at(block), w; \
	PSHUFB SWAP, w

// EXTEND replaces the oldest four words of a schedule by the next four.
#define EXTEND(oldest, older, newer, newest) \
	SHA256MSG1 older, oldest;       \
	MOVO       newest, SCRATCH;     \
	PALIGNR    $4, newer, SCRATCH;  \
	PADDD      SCRATCH, oldest;     \
	SHA256MSG2 newest, oldest

// ROUNDS makes four rounds with the words w and the constants at k.
#define ROUNDS(k, w, abef, cdgh) \
	MOVOU       k(BX), X0;      \
	PADDD       w, X0;          \
	SHA256RNDS2 X0, abef, cdgh; \
	PSHUFD      $0x0e, X0, X0;  \
	SHA256RNDS2 X0, cdgh, abef

// EARLY makes four of the first sixteen rounds of both messages.
#define EARLY(k, a, b) \
	LOAD(k, SI, a);       \
	LOAD(k, DI, b);       \
	ROUNDS(k, a, X1, X2); \
	ROUNDS(k, b, X7, X8)

// LATER makes four of the other rounds of both.
#define LATER(k, a0, a1, a2, a3, b0, b1, b2, b3) \
	EXTEND(a0, a1, a2, a3); \
	EXTEND(b0, b1, b2, b3); \
	ROUNDS(k, a0, X1, X2);  \
	ROUNDS(k, b0, X7, X8)

#define SIXTEEN(k0, k1, k2, k3) \
	LATER(k0, X3, X4, X5, X6, X9, X10, X11, X12); \
	LATER(k1, X4, X5, X6, X3, X10, X11, X12, X9); \
	LATER(k2, X5, X6, X3, X4, X11, X12, X9, X10); \
	LATER(k3, X6, X3, X4, X5, X12, X9, X10, X11)

// ADD adds to half a state what it had before the block, and stores the sum.
#define ADD(at, half) \
	MOVOU at(AX), SCRATCH; \
	PADDD SCRATCH, half;   \
	MOVOU half, at(AX)

// swap reverses the bytes of each word.
DATA ·bigEndian+0(SB)/8, $0x0405060700010203
DATA ·bigEndian+8(SB)/8, $0x0c0d0e0f08090a0b
GLOBL ·bigEndian(SB), RODATA|NOPTR, $16

// func compress(states *[2]state, k *[64]uint32, a, b *byte, blocks int)
TEXT ·compress(SB), NOSPLIT, $0-40
	MOVQ  states+0(FP), AX
	MOVQ  k+8(FP), BX
	MOVQ  a+16(FP), SI
	MOVQ  b+24(FP), DI
	MOVQ  blocks+32(FP), CX
	MOVOU ·bigEndian(SB), SWAP
	MOVOU 0(AX), X1
	MOVOU 16(AX), X2
	MOVOU 32(AX), X7
	MOVOU 48(AX), X8

block:
	EARLY(0, X3, X9)
	EARLY(16, X4, X10)
	EARLY(32, X5, X11)
	EARLY(48, X6, X12)
	SIXTEEN(64, 80, 96, 112)
	SIXTEEN(128, 144, 160, 176)
	SIXTEEN(192, 208, 224, 240)
	ADD(0, X1)
	ADD(16, X2)
	ADD(32, X7)
	ADD(48, X8)
	ADDQ $64, SI
	ADDQ $64, DI
	DECQ CX
	JNZ  block
	RET

// func hasSHA() bool
TEXT ·hasSHA(SB), NOSPLIT, $0-1
	MOVB  $0, ret+0(FP)
	XORL  AX, AX
	CPUID
	CMPL  AX, $7 // the highest leaf
	JB    done
	MOVL  $7, AX
	XORL  CX, CX
	CPUID
	BTL   $29, BX
	SETCS ret+0(FP)

done:
	RET
