// Z0 to Z7 have the words a to h of the first sixteen pages, and Z8 to Z15 those of the others.

// SUM adds the standard's Σ of x to h.
#define SUM(x, p, q, r, h) \
	VPRORD $p, x, Z16; VPRORD $q, x, Z17; VPRORD $r, x, Z18; \
	VPTERNLOGD $0x96, Z18, Z17, Z16; VPADDD Z16, h, h

// MIX adds a function of three words to h: Ch or Maj, by its truth table.
#define MIX(table, x, y, z, h) VMOVDQA32 x, Z19; VPTERNLOGD $table, z, y, Z19; VPADDD Z19, h, h

#define ROUND(t, half, a, b, c, d, e, f, g, h) \
	VPADDD.BCST (4*t)(R8), h, h; VPADDD (128*t+64*half)(R9), h, h; \
	MIX(0xca, e, f, g, h); SUM(e, 6, 11, 25, h); VPADDD h, d, d; \
	MIX(0xe8, a, b, c, h); SUM(a, 2, 13, 22, h)

#define GET(i, x, y) VMOVDQU32 (128*i)(AX), x; VMOVDQU32 (128*i+64)(AX), y
#define ADD(i, x, y) \
	VPADDD (128*i)(AX), x, x; VMOVDQU32 x, (128*i)(AX); \
	VPADDD (128*i+64)(AX), y, y; VMOVDQU32 y, (128*i+64)(AX)
#define EACH(do) \
	do(0, Z0, Z8); do(1, Z1, Z9); do(2, Z2, Z10); do(3, Z3, Z11); \
	do(4, Z4, Z12); do(5, Z5, Z13); do(6, Z6, Z14); do(7, Z7, Z15)

// func compress(state *[8]laneWords, k *[64]uint32, schedule *[64]laneWords, times int)
TEXT ·compress(SB), 0, $0-32
	MOVQ state+0(FP), AX
	MOVQ times+24(FP), CX
	EACH(GET)

block:
	MOVQ k+8(FP), R8
	MOVQ schedule+16(FP), R9
	MOVQ $8, DX

rounds:
	ROUND(0, 0, Z0, Z1, Z2, Z3, Z4, Z5, Z6, Z7)
	ROUND(0, 1, Z8, Z9, Z10, Z11, Z12, Z13, Z14, Z15)
	ROUND(1, 0, Z7, Z0, Z1, Z2, Z3, Z4, Z5, Z6)
	ROUND(1, 1, Z15, Z8, Z9, Z10, Z11, Z12, Z13, Z14)
	ROUND(2, 0, Z6, Z7, Z0, Z1, Z2, Z3, Z4, Z5)
	ROUND(2, 1, Z14, Z15, Z8, Z9, Z10, Z11, Z12, Z13)
	ROUND(3, 0, Z5, Z6, Z7, Z0, Z1, Z2, Z3, Z4)
	ROUND(3, 1, Z13, Z14, Z15, Z8, Z9, Z10, Z11, Z12)
	ROUND(4, 0, Z4, Z5, Z6, Z7, Z0, Z1, Z2, Z3)
	ROUND(4, 1, Z12, Z13, Z14, Z15, Z8, Z9, Z10, Z11)
	ROUND(5, 0, Z3, Z4, Z5, Z6, Z7, Z0, Z1, Z2)
	ROUND(5, 1, Z11, Z12, Z13, Z14, Z15, Z8, Z9, Z10)
	ROUND(6, 0, Z2, Z3, Z4, Z5, Z6, Z7, Z0, Z1)
	ROUND(6, 1, Z10, Z11, Z12, Z13, Z14, Z15, Z8, Z9)
	ROUND(7, 0, Z1, Z2, Z3, Z4, Z5, Z6, Z7, Z0)
	ROUND(7, 1, Z9, Z10, Z11, Z12, Z13, Z14, Z15, Z8)
	ADDQ $32, R8
	ADDQ $1024, R9
	DECQ DX
	JNZ  rounds
	EACH(ADD)
	DECQ CX
	JNZ  block
	VZEROUPPER
	RET
