package sum

const zero = 0

// sum has what a copy of its body could get wrong: a label, a redeclared result, and blank and
// variadic parameters.
func sum[T ~int](_ string, terms ...T) (total T) {
	total, i := zero, 0
next:
	if i < len(terms) {
		total += terms[i]
		i++
		goto next
	}
	return
}
