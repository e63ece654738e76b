# Prints an SVG chart with a row for each table of a page and a dot for each ratio, on a logarithmic
# axis.  It runs after page_figures.awk.

BEGIN { left = 215; right = 725; top = 62; row_height = 28; lowest = 0.25; highest = 4 }

table != "" {
	for (n = 1; n <= rows[table]; n++)
		if ((table, n) in ratio && peer_name[table, n] !~ /^shoal/) add_dot(ratio[table, n])
}

function add_dot(value) {
	if (!dots[table]) { charted[++count] = table; worst[table] = best[table] = value }
	dot[table, ++dots[table]] = value
	if (value < worst[table]) worst[table] = value
	if (value > best[table]) best[table] = value
	while (value < lowest) lowest /= 2
	while (value > highest) highest *= 2
}

function x_of(value) { return left + (right - left) * log(value / lowest) / log(highest / lowest) }

function draw_text(x, y, anchor, text) {
	printf "<text x='%.0f' y='%d' text-anchor='%s'>%s</text>\n", x, y + 4, anchor, text
}

function draw_row(name, y,    i) {
	draw_text(12, y, "start", name)
	printf "<path d='M%.0f %dH%.0f' stroke='#999'/>\n", x_of(worst[name]), y, x_of(best[name])
	for (i = 1; i <= dots[name]; i++)
		printf "<circle cx='%.0f' cy='%d' r='5' fill='%s' stroke='#fff'/>\n",
		    x_of(dot[name, i]), y, dot[name, i] < 1 ? "#d55e00" : "#0072b2"
	if (dots[name] > 1) draw_text(x_of(worst[name]) - 9, y, "end", rounded(worst[name]))
	draw_text(x_of(best[name]) + 9, y, "start", rounded(best[name]))
}

END {
	bottom = top + count * row_height
	printf "<svg xmlns='http://www.w3.org/2000/svg' width='780' height='%d'\n", bottom + 32
	print " font-family='sans-serif' font-size='13' fill='#222'>"
	print "<rect width='100%' height='100%' fill='#fff'/>"
	draw_text(12, 18, "start", "shoal compared with its peers: a dot for each case")
	draw_text(x_of(1) - 8, top - 14, "end", "the peer is better")
	draw_text(x_of(1) + 8, top - 14, "start", "shoal is better")
	for (tick = lowest; tick <= highest; tick *= 2) {
		printf "<path d='M%.0f %dV%d' stroke='%s'/>\n", x_of(tick), top, bottom,
		    tick == 1 ? "#888" : "#e8e8e8"
		draw_text(x_of(tick), bottom + 14, "middle", tick "&#215;")
	}
	for (n = 1; n <= count; n++) draw_row(charted[n], top + (n - 0.5) * row_height)
	print "</svg>"
}
