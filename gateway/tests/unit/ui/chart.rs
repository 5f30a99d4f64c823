use raftbank_httpd::internals::ui::chart::Chart;

fn chart<'a>(points: &'a [(f64, Option<f64>)]) -> Chart<'a> {
    Chart { title: "t", now: "5", points, ends: ["a", "b"], top: None }
}

#[test]
fn missing_value_leaves_a_gap() {
    let points = [(0.0, Some(0.0)), (1.0, Some(10.0)), (2.0, None), (3.0, Some(5.0)), (4.0, Some(10.0))];
    assert_eq!(chart(&points).line(0.0, 10.0), "M0.0 100.0h.1L150.0 0.0M450.0 50.0h.1L600.0 0.0");
}

#[test]
fn any_number_of_points_can_be_drawn() {
    for count in [0_u32, 1, 100_000] {
        let points: Vec<_> = (0..count).map(|at| (f64::from(at), Some(-1.0))).collect();
        let drawn = chart(&points).draw().into_string();
        assert!(drawn.len() < 30_000 && !drawn.contains("NaN") && !drawn.contains("inf"), "{count}");
    }
}
