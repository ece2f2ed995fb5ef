<?php
use Illuminate\Http\Request;

Route::get('/login/{id}', function (int $id) {
    session()->invalidate();
    session(['user' => $id]);
    return redirect('/');
});

Route::get('/', function () {
    session()->increment('views');
    return view('index', ['comments' => file('comments.txt', FILE_IGNORE_NEW_LINES)]);
});

Route::post('/', function (Request $request) {
    $request->validate(['text' => 'min:3'], ['min' => 'Too short']);
    file_put_contents('comments.txt', "$request->text\n", FILE_APPEND);
    return redirect('/')->with('status', 'Saved');
});

Route::post('/heartbeat', fn () => 'ok');
Route::post('/like', fn () => 'ok');
Route::post('/private', fn () => throw new Illuminate\Auth\AuthenticationException(redirectTo: '/login'));

Route::get('/rotate', fn () => (string) session()->increment('refresh_token'));
Route::get('/new-id', fn () => (string) session()->migrate(destroy: true));

Route::get('/job', function () {
    [$userId, $comment] = [42, (object) ['id' => 5, 'text' => 'Hello']];
    require 'guide/notify.php';
    App\Live::push('page:#42', 'half');
});

require 'guide/token.php';
